// Command load sends requests at a fixed rate, serves them, or holds idle connections, and reports as JSON.
//
// It implements minimal HTTP/1.1 on raw sockets: on a small machine, CPU time spent by a full HTTP client would be
// taken from the process being measured.
package main

import (
	"encoding/json"
	"fmt"
	"os"
	"runtime"
)

func main() {
	// Use one thread: a second one would spin in the scheduler on cores that the measured process needs.
	runtime.GOMAXPROCS(1)
	modes := map[string]func([]string) error{"request": sendRequests, "serve": serve, "hold": hold}
	mode := func([]string) error { return fmt.Errorf("usage: load request|serve|hold [flags]") }
	arguments := os.Args[1:]
	if len(arguments) > 0 && modes[arguments[0]] != nil {
		mode, arguments = modes[arguments[0]], arguments[1:]
	}
	if err := mode(arguments); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func report(value any) error {
	return json.NewEncoder(os.Stdout).Encode(value)
}
