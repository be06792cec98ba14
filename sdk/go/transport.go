package iarnet

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strings"
	"time"

	"iarnet/sdk/api"
)

const maxProblemBytes = 16 << 20

var errSilent = errors.New("the connection timed out")

// transport returns only successful responses. Any failure, also while the body is read, is an [Error], unless the
// request's own context has ended.
type transport struct {
	client  *http.Client
	headers http.Header
	timeout time.Duration
}

func (t *transport) Do(request *http.Request) (*http.Response, error) {
	// The generated code has already resolved dot segments. A final one leaves a slash, and the path of the parent.
	if strings.HasSuffix(request.URL.Path, "/") {
		message := "A name cannot be empty, `.` or `..`."
		return nil, &Error{Code: api.CodeInvalidInput, Message: message, Where: "path", Hint: "Check the arguments."}
	}
	ctx, cancel := context.WithCancelCause(request.Context())
	body := &guardedBody{request: request, ctx: ctx, cancel: cancel, timeout: t.timeout}
	body.timer = time.AfterFunc(t.timeout, func() { cancel(errSilent) })
	outgoing := request.Clone(ctx)
	maps.Copy(outgoing.Header, t.headers)
	response, err := t.client.Do(outgoing)
	body.timer.Stop()
	if err != nil {
		defer cancel(nil)
		return nil, body.translate(err)
	}
	body.source, response.Body = response.Body, body
	// No operation returns HTML, but a sign-in page of a proxy does.
	if response.StatusCode < 300 && !hasType(response, "text/html") {
		return response, nil
	}
	defer body.Close()
	return nil, readError(response)
}

// guardedBody limits how long each read may take, and translates its errors.
type guardedBody struct {
	source  io.ReadCloser
	request *http.Request
	ctx     context.Context
	cancel  context.CancelCauseFunc
	timer   *time.Timer
	timeout time.Duration
}

func (b *guardedBody) Read(buffer []byte) (int, error) {
	b.timer.Reset(b.timeout)
	defer b.timer.Stop()
	count, err := b.source.Read(buffer)
	if err != nil && err != io.EOF {
		err = b.translate(err)
	}
	return count, err
}

func (b *guardedBody) Close() error {
	defer b.cancel(nil)
	return b.source.Close()
}

func (b *guardedBody) translate(err error) error {
	if ended := b.request.Context().Err(); ended != nil {
		return ended
	}
	if cause := context.Cause(b.ctx); cause != nil {
		err = cause
	}
	return newUnreachableError(b.request.URL.Scheme+"://"+b.request.URL.Host, err)
}

func readError(response *http.Response) error {
	data, err := io.ReadAll(io.LimitReader(response.Body, maxProblemBytes))
	if err != nil {
		return err
	}
	if problem := parseProblem(data); problem != nil && hasType(response, "application/problem+json") {
		return problem
	}
	status, where := response.StatusCode, response.Request.URL.Redacted()
	if isGatewayStatus(status) {
		unreachable := newUnreachableError(where, fmt.Errorf("the server returned %d", status))
		unreachable.Status = status
		return unreachable
	}
	message := fmt.Sprintf("The server is not an IARNet node: it returned an unexpected response with status %d.", status)
	return &Error{Code: api.CodeInvalidInput, Message: message, Where: where, Hint: "Check the URL.", Status: status}
}

func isGatewayStatus(status int) bool {
	return status >= http.StatusBadGateway && status <= http.StatusGatewayTimeout
}

func hasType(response *http.Response, mediaType string) bool {
	return strings.HasPrefix(response.Header.Get("Content-Type"), mediaType)
}
