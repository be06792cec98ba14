package iarnet

import (
	"encoding/json"
	"errors"
	"strings"

	"iarnet/sdk/api"
)

// Error is an error of a node, or of the connection to it.
type Error struct {
	// Code is stable, such as [api.CodeForbidden].
	Code    api.ErrorCode `json:"code"`
	Message string        `json:"message"`
	// Where is the location of the problem, such as a field, a file or an address.
	Where string `json:"where"`
	// Hint says what to do next.
	Hint string `json:"hint"`
	// Status is the HTTP status, or 0 if the error is not that of a response.
	Status    int    `json:"status"`
	Component string `json:"component,omitempty"`
	// Log holds the last lines of relevant output.
	Log []string `json:"log,omitempty"`

	cause error
}

func (e *Error) Error() string {
	text := string(e.Code) + ": " + e.Message
	if e.Where != "" {
		text += " (" + e.Where + ")"
	}
	return strings.TrimSpace(text + " " + e.Hint)
}

// Unwrap returns the network error that made the node unreachable, if any.
func (e *Error) Unwrap() error { return e.cause }

// HasCode reports whether err is or wraps an [Error] with this code.
func HasCode(err error, code api.ErrorCode) bool {
	found, ok := errors.AsType[*Error](err)
	return ok && found.Code == code
}

func newUnreachableError(where string, cause error) *Error {
	return &Error{
		Code:    api.CodeNodeUnreachable,
		Message: "The node is unreachable: " + cause.Error(),
		Where:   where,
		Hint:    "Check the URL, and that the node is running.",
		cause:   cause,
	}
}

// parseProblem returns the error in a problem document, or nil if data is not one.
func parseProblem(data []byte) *Error {
	var problem struct {
		Error
		Detail string `json:"detail"`
	}
	if json.Unmarshal(data, &problem) != nil || problem.Code == "" {
		return nil
	}
	problem.Message = problem.Detail
	return &problem.Error
}
