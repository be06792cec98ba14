package iarnet

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/tmaxmax/go-sse"

	"iarnet/sdk/api"
)

const (
	retryDelay = 500 * time.Millisecond
	// A connection that lasts this long ends an outage, even if it has nothing to deliver.
	stableAfter   = 10 * time.Second
	maxEventBytes = 16 << 20
)

// retryBudget limits how long an outage may last.
type retryBudget struct {
	limit        time.Duration
	failingSince time.Time
}

func (b *retryBudget) recordSuccess() { b.failingSince = time.Time{} }

// recordFailure waits for the next attempt. It returns err if that is permanent or has lasted too long.
func (b *retryBudget) recordFailure(ctx context.Context, err error) error {
	if b.failingSince.IsZero() {
		b.failingSince = time.Now()
	}
	if !isOutage(err) || time.Since(b.failingSince) >= b.limit {
		return err
	}
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(retryDelay):
		return nil
	}
}

func isOutage(err error) bool {
	found, ok := errors.AsType[*Error](err)
	return ok && (found.Code == api.CodeNodeUnreachable ||
		found.Status == http.StatusTooManyRequests || isGatewayStatus(found.Status))
}

// eventHandler handles a server-sent event, and reports whether it was the last one.
type eventHandler func(name string, data []byte) (done bool, err error)

type eventStream struct {
	transport *transport
	url       string
	budget    retryBudget
	lastID    string
}

// follow passes events to handle until it is done, and reconnects for as long as the budget allows.
func (c *Client) follow(ctx context.Context, path []string, query url.Values, handle eventHandler) error {
	address := c.url + "/api/v1"
	for _, part := range path {
		address += "/" + url.PathEscape(part)
	}
	stream := eventStream{transport: c.transport, url: address + "?" + query.Encode()}
	stream.budget.limit = c.reconnect
	for {
		err := stream.readConnection(ctx, handle)
		if err == nil {
			return nil
		}
		if err := stream.budget.recordFailure(ctx, err); err != nil {
			return err
		}
	}
}

func (s *eventStream) readConnection(ctx context.Context, handle eventHandler) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, s.url, nil)
	if err != nil {
		return err
	}
	if s.lastID != "" {
		request.Header.Set("Last-Event-ID", s.lastID)
	}
	response, err := s.transport.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	defer func(opened time.Time) {
		if time.Since(opened) > stableAfter {
			s.budget.recordSuccess()
		}
	}(time.Now())
	for event, err := range sse.Read(response.Body, &sse.ReadConfig{MaxEventSize: maxEventBytes}) {
		if err != nil {
			return err
		}
		if event.Type == "error" {
			if problem := parseProblem([]byte(event.Data)); problem != nil {
				return problem
			}
			return fmt.Errorf("malformed error event: %s", event.Data)
		}
		if event.LastEventID != "" && event.LastEventID != s.lastID {
			s.lastID = event.LastEventID
			s.budget.recordSuccess()
		}
		if done, err := handle(event.Type, []byte(event.Data)); done || err != nil {
			return err
		}
	}
	return newUnreachableError(request.URL.Scheme+"://"+request.URL.Host, errors.New("the stream ended unexpectedly"))
}
