// Runs one client call for tests/e2e/api/test_sdks.py, which describes the arguments and the output.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"log"
	"os"
	"time"

	iarnet "iarnet/sdk"
	"iarnet/sdk/api"
)

func main() {
	client, err := iarnet.NewClient(iarnet.Config{URL: os.Args[1], Token: os.Args[2], Reconnect: seconds(os.Args[3])})
	if err == nil {
		err = call(context.Background(), client, os.Args[4], os.Args[5:])
	}
	if found, ok := errors.AsType[*iarnet.Error](err); ok {
		found.Component, found.Log = "", nil
		emit(found)
	} else if errors.Is(err, context.DeadlineExceeded) {
		emit("timeout")
	} else if err != nil {
		log.Fatal(err)
	}
}

func call(ctx context.Context, client *iarnet.Client, command string, arguments []string) error {
	switch command {
	case "delete-app":
		_, err := client.DeleteAppWithResponse(ctx, arguments[0], nil)
		return err
	case "create-app":
		params := &api.CreateAppParams{IdempotencyKey: new(arguments[1])}
		created, err := client.CreateAppWithResponse(ctx, params, api.CreateAppBody{URL: arguments[0]})
		if err != nil {
			return err
		}
		emit(created.JSON202.RunID)
	case "wait-run":
		progress, err := client.WaitForRun(ctx, arguments[0], arguments[1])
		if err != nil {
			return err
		}
		emit(progress.Status)
	case "wait-task":
		ctx, cancel := context.WithTimeout(ctx, seconds(arguments[1]))
		defer cancel()
		task, err := client.WaitForTask(ctx, arguments[0])
		if err != nil {
			return err
		}
		emit([]any{task.State, task.ExitCode})
	case "logs":
		for line, err := range client.FollowLogs(ctx, arguments[0], iarnet.LogOptions{Tail: new(5)}) {
			if err != nil {
				return err
			}
			emit(line.Text)
		}
	case "task-logs":
		for line, err := range client.FollowTaskLogs(ctx, arguments[0]) {
			if err != nil {
				return err
			}
			emit(line.Text)
		}
	}
	return nil
}

func seconds(text string) time.Duration {
	duration, err := time.ParseDuration(text + "s")
	if err != nil {
		log.Fatal(err)
	}
	return duration
}

func emit(value any) {
	if err := json.NewEncoder(os.Stdout).Encode(value); err != nil {
		log.Fatal(err)
	}
}
