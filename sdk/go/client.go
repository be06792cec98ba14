// Package iarnet is the client for the IARNet API. The operations and their types are generated into package api.
package iarnet

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"log/slog"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"iarnet/sdk/api"
)

const longPollSeconds = 10

// Config describes the connection to a node. URL and Token are required.
type Config struct {
	// URL is the node's address, such as http://127.0.0.1:8083.
	URL   string
	Token string
	// Project is the project that requests select.
	Project string
	// Timeout is how long a connection may be silent; 90 s by default.
	// A quiet stream has a keep-alive message every 15 s.
	Timeout time.Duration
	// Reconnect is how long waits and streams try to reach the node again; 60 s by default.
	Reconnect time.Duration
	// Transport replaces [http.DefaultTransport], for example to trust a private certificate authority.
	Transport http.RoundTripper
}

// Client is the client of one node. Every failed request returns an [*Error], or the error of its context.
type Client struct {
	*api.ClientWithResponses

	url       string
	transport *transport
	reconnect time.Duration
}

// LogOptions selects the lines of [Client.FollowLogs].
type LogOptions struct {
	Component string
	// Tail is the number of earlier lines of each replica.
	Tail   *int
	Search string
	// OnProblem is called for an instance whose output cannot be read. By default, it logs a warning.
	OnProblem func(api.LogProblem)
}

// NewClient creates a client without connecting. It returns InvalidInput if the URL or the token is malformed.
func NewClient(config Config) (*Client, error) {
	parsed, err := url.Parse(config.URL)
	if err != nil || parsed.Host == "" || (parsed.Scheme != "http" && parsed.Scheme != "https") {
		hint := "Use the form http://host:8083."
		return nil, &Error{Code: api.CodeInvalidInput, Message: "Invalid node URL.", Where: config.URL, Hint: hint}
	}
	if config.Token == "" || strings.ContainsFunc(config.Token, func(r rune) bool { return r < '!' || r > '~' }) {
		hint := "Pass the token without spaces or line breaks."
		return nil, &Error{Code: api.CodeInvalidInput, Message: "Invalid token.", Where: "token", Hint: hint}
	}
	headers := http.Header{"Authorization": {"Bearer " + config.Token}}
	if config.Project != "" {
		headers.Set("X-IARNet-Project", config.Project)
	}
	refuseRedirect := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	client := &Client{
		url:       strings.TrimSuffix(config.URL, "/"),
		reconnect: cmp.Or(config.Reconnect, time.Minute),
		transport: &transport{
			client:  &http.Client{Transport: config.Transport, CheckRedirect: refuseRedirect},
			headers: headers,
			timeout: cmp.Or(config.Timeout, 90*time.Second),
		},
	}
	client.ClientWithResponses, err = api.NewClientWithResponses(client.url, api.WithHTTPClient(client.transport))
	return client, err
}

// WaitForRun waits for a deployment or another run to succeed, and returns its final progress.
// Otherwise it returns the error that the run failed with, or Cancelled.
func (c *Client) WaitForRun(ctx context.Context, workflowID, runID string) (*api.DeploymentProgress, error) {
	var end struct {
		Progress api.DeploymentProgress
	}
	var outcome struct {
		Progress struct {
			Status  api.DeploymentProgressStatus
			Failure *Error
		}
	}
	path := []string{"runs", workflowID, runID, "events"}
	err := c.follow(ctx, path, nil, func(name string, data []byte) (bool, error) {
		if name != "done" {
			return false, nil
		}
		return true, cmp.Or(json.Unmarshal(data, &end), json.Unmarshal(data, &outcome))
	})
	if err != nil {
		return nil, err
	}
	if status := outcome.Progress.Status; status != api.DeploymentProgressStatusSucceeded {
		message := fmt.Sprintf("The run ended with the status %s.", status)
		cancelled := &Error{Code: api.CodeCancelled, Message: message, Where: end.Progress.App}
		return nil, cmp.Or(outcome.Progress.Failure, cancelled)
	}
	return &end.Progress, nil
}

// WaitForTask returns a task once it has finished, even if it failed: check its State.
func (c *Client) WaitForTask(ctx context.Context, id string) (*api.Task, error) {
	budget := retryBudget{limit: c.reconnect}
	for {
		response, err := c.GetTaskWithResponse(ctx, id, &api.GetTaskParams{WaitS: new(float32(longPollSeconds))})
		switch {
		case err != nil:
			if err := budget.recordFailure(ctx, err); err != nil {
				return nil, err
			}
		case response.JSON200 == nil:
			message := "The server is not an IARNet node: its response is not JSON."
			return nil, &Error{Code: api.CodeInvalidInput, Message: message, Where: c.url, Hint: "Check the URL."}
		case isFinished(response.JSON200):
			return response.JSON200, nil
		default:
			budget.recordSuccess()
		}
	}
}

// FollowLogs yields the last lines of each replica, then new ones, until the application is stopped or deleted.
// An error ends the sequence.
func (c *Client) FollowLogs(ctx context.Context, app string, options LogOptions) iter.Seq2[api.LogEntry, error] {
	query := url.Values{"follow": {"true"}, "resumable": {"true"}, "search": {options.Search}}
	if options.Component != "" {
		query.Set("component", options.Component)
	}
	if options.Tail != nil {
		query.Set("tail", strconv.Itoa(*options.Tail))
	}
	if options.OnProblem == nil {
		options.OnProblem = logProblem
	}
	return func(yield func(api.LogEntry, error) bool) {
		err := c.follow(ctx, []string{"apps", app, "logs"}, query, func(name string, data []byte) (bool, error) {
			switch name {
			case "line":
				return decode(data, func(line api.LogEntry) bool { return !yield(line, nil) })
			case "problem":
				return decode(data, func(problem api.LogProblem) bool { options.OnProblem(problem); return false })
			}
			return name == "end", nil
		})
		if err != nil {
			yield(api.LogEntry{}, err)
		}
	}
}

// FollowTaskLogs yields a task's output from its beginning until the task has finished. An error ends the sequence.
func (c *Client) FollowTaskLogs(ctx context.Context, id string) iter.Seq2[api.TaskLogLine, error] {
	query := url.Values{"follow": {"true"}}
	return func(yield func(api.TaskLogLine, error) bool) {
		err := c.follow(ctx, []string{"tasks", id, "logs"}, query, func(name string, data []byte) (bool, error) {
			switch name {
			case "log":
				return decode(data, func(line api.TaskLogLine) bool { return !yield(line, nil) })
			case "task":
				return decode(data, isFinished)
			}
			return false, nil
		})
		if err != nil {
			yield(api.TaskLogLine{}, err)
		}
	}
}

// decode passes the data of an event to handle, which reports whether the stream is done.
func decode[T any](data []byte, handle func(T) bool) (bool, error) {
	var value T
	if err := json.Unmarshal(data, &value); err != nil {
		return false, err
	}
	return handle(value), nil
}

func isFinished(task *api.Task) bool {
	_, err := task.FinishedAt.Get()
	return err == nil
}

func logProblem(problem api.LogProblem) {
	slog.Warn("cannot read the log", "instance", problem.Instance, "problem", problem.Message)
}
