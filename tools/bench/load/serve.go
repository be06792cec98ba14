package main

import (
	"bufio"
	"bytes"
	"flag"
	"fmt"
	"net"
	"time"
)

// serve responds to every request with the backend's name, until it is killed.
func serve(arguments []string) error {
	flags := flag.NewFlagSet("serve", flag.ExitOnError)
	after := flags.Duration("after", 0, "delay before each response")
	if err := flags.Parse(arguments); err != nil {
		return err
	}
	for _, item := range flags.Args() { // name=address:port
		name, at, _ := bytes.Cut([]byte(item), []byte("="))
		listener, err := net.Listen("tcp", string(at))
		if err != nil {
			return err
		}
		response := []byte(fmt.Sprintf("HTTP/1.1 200 OK\r\ncontent-length: %d\r\n\r\n%s", len(name), name))
		go accept(listener, response, *after)
	}
	if err := report(map[string]any{"ready": flags.Args()}); err != nil {
		return err
	}
	select {}
}

func accept(listener net.Listener, response []byte, after time.Duration) {
	for {
		conn, err := listener.Accept()
		if err != nil {
			time.Sleep(time.Millisecond)
			continue
		}
		go handleConnection(conn, response, after)
	}
}

// handleConnection serves consecutive requests, which must not have a body.
func handleConnection(conn net.Conn, response []byte, after time.Duration) {
	defer conn.Close()
	reader := bufio.NewReaderSize(conn, 2048)
	for {
		line, err := reader.ReadSlice('\n')
		if err != nil {
			return
		}
		if len(bytes.TrimSpace(line)) > 0 {
			continue
		}
		if after > 0 {
			time.Sleep(after)
		}
		if _, err := conn.Write(response); err != nil {
			return
		}
	}
}
