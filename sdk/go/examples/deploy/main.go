// Deploy a repository, print the first line of its log, and delete the application.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"

	"github.com/oapi-codegen/nullable"

	iarnet "iarnet/sdk"
	"iarnet/sdk/api"
)

func main() {
	log.SetFlags(0)
	if len(os.Args) != 3 {
		log.Fatal("Usage: IARNET_SERVER=URL IARNET_TOKEN=TOKEN go run ./examples/deploy GIT_URL NAME")
	}
	client, err := iarnet.NewClient(iarnet.Config{URL: os.Getenv("IARNET_SERVER"), Token: os.Getenv("IARNET_TOKEN")})
	if err != nil {
		log.Fatal(err)
	}
	ctx, name := context.Background(), os.Args[2]
	body := api.CreateAppBody{URL: os.Args[1], Name: nullable.NewNullableWithValue(name)}
	created, err := client.CreateAppWithResponse(ctx, nil, body)
	if err != nil {
		log.Fatal(err)
	}
	if err := errors.Join(deployApp(ctx, client, created.JSON202), deleteApp(ctx, client, name)); err != nil {
		log.Fatal(err)
	}
}

func deployApp(ctx context.Context, client *iarnet.Client, created *api.AppAccepted) error {
	if _, err := client.WaitForRun(ctx, created.WorkflowID, created.RunID); err != nil {
		return err
	}
	run, err := client.DeployAppWithResponse(ctx, created.App, nil, api.ChangeBody{})
	if err != nil {
		return err
	}
	progress, err := client.WaitForRun(ctx, run.JSON202.WorkflowID, run.JSON202.RunID)
	if err != nil {
		return err
	}
	fmt.Println("deployed revision", *progress.Revision)
	for line, err := range client.FollowLogs(ctx, created.App, iarnet.LogOptions{}) {
		if err != nil {
			return err
		}
		fmt.Printf("%s: %s\n", line.Component, line.Text)
		break
	}
	return nil
}

func deleteApp(ctx context.Context, client *iarnet.Client, name string) error {
	run, err := client.DeleteAppWithResponse(ctx, name, &api.DeleteAppParams{KeepData: new(false)})
	if err != nil {
		return err
	}
	if _, err := client.WaitForRun(ctx, run.JSON202.WorkflowID, run.JSON202.RunID); err != nil {
		return err
	}
	fmt.Println("deleted", name)
	return nil
}
