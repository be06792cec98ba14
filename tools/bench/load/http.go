package main

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"time"
)

const requestTimeout = 10 * time.Second

// client is one keep-alive connection, opened on demand.
type client struct {
	dialer  net.Dialer
	to      string
	request []byte
	conn    net.Conn
	reader  *bufio.Reader
}

func newClient(to, path, from string) *client {
	// Disable TCP keepalive: probing idle connections is the gateway's job.
	c := &client{to: to, dialer: net.Dialer{Timeout: requestTimeout, KeepAlive: -1}}
	c.request = []byte(fmt.Sprintf("GET %s HTTP/1.1\r\nHost: %s\r\n\r\n", path, to))
	if from != "" {
		c.dialer.LocalAddr = &net.TCPAddr{IP: net.ParseIP(from)}
	}
	return c
}

func (c *client) connect() error {
	if c.conn != nil {
		return nil
	}
	conn, err := c.dialer.Dial("tcp", c.to)
	if err != nil {
		return fmt.Errorf("connect: %w", err)
	}
	c.conn, c.reader = conn, bufio.NewReaderSize(conn, 1024)
	return nil
}

func (c *client) close() {
	if c.conn != nil {
		c.conn.Close()
		c.conn = nil
	}
}

// addHeader adds a line such as "Name: value" to the request, unless it is empty.
func (c *client) addHeader(line string) {
	if line != "" {
		c.request = append(c.request[:len(c.request)-2], line+"\r\n\r\n"...)
	}
}

// get sends one request and returns the response body. Any status other than 200 is an error.
func (c *client) get() ([]byte, error) {
	if err := c.connect(); err != nil {
		return nil, err
	}
	c.conn.SetDeadline(time.Now().Add(requestTimeout))
	body, keepAlive, err := c.exchange()
	if err != nil || !keepAlive {
		c.close()
	}
	return body, err
}

func (c *client) exchange() (body []byte, keepAlive bool, err error) {
	if _, err := c.conn.Write(c.request); err != nil {
		return nil, false, err
	}
	head, err := readHead(c.reader)
	if err != nil {
		return nil, false, err
	}
	if body, err = readBody(c.reader, head); err != nil {
		return nil, false, err
	}
	if head.status != 200 {
		return nil, head.keepAlive, fmt.Errorf("status %d: %.80s", head.status, body)
	}
	return body, head.keepAlive, nil
}

type head struct {
	status, length     int
	chunked, keepAlive bool
}

// readHead reads the status line and headers. The body must have a Content-Length or be chunked.
func readHead(reader *bufio.Reader) (result head, err error) {
	line, err := reader.ReadSlice('\n')
	if err != nil {
		return result, err
	}
	if len(line) < 12 {
		return result, errors.New("malformed HTTP status line")
	}
	if result.status, err = strconv.Atoi(string(line[9:12])); err != nil {
		return result, errors.New("malformed HTTP status line")
	}
	result.keepAlive = true
	for {
		if line, err = reader.ReadSlice('\n'); err != nil {
			return result, err
		}
		line = bytes.TrimSpace(line)
		if len(line) == 0 {
			return result, nil
		}
		name, value, _ := bytes.Cut(line, []byte(":"))
		switch value = bytes.TrimSpace(value); {
		case bytes.EqualFold(name, []byte("content-length")):
			if result.length, err = strconv.Atoi(string(value)); err != nil {
				return result, err
			}
		case bytes.EqualFold(name, []byte("transfer-encoding")):
			result.chunked = bytes.EqualFold(value, []byte("chunked"))
		case bytes.EqualFold(name, []byte("connection")) && bytes.EqualFold(value, []byte("close")):
			result.keepAlive = false
		}
	}
}

func readBody(reader *bufio.Reader, head head) (body []byte, err error) {
	if !head.chunked {
		return readExactly(reader, head.length)
	}
	for {
		line, err := reader.ReadSlice('\n')
		if err != nil {
			return nil, err
		}
		length, err := strconv.ParseInt(string(bytes.TrimSpace(line)), 16, 32)
		if err != nil {
			return nil, err
		}
		chunk, err := readExactly(reader, int(length)+2) // including the trailing CRLF
		if err != nil || length == 0 {
			return body, err
		}
		body = append(body, chunk[:length]...)
	}
}

func readExactly(reader *bufio.Reader, length int) ([]byte, error) {
	body := make([]byte, length)
	_, err := io.ReadFull(reader, body)
	return body, err
}
