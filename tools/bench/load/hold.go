package main

import (
	"bufio"
	"flag"
	"os"
)

// hold opens connections, sends one request on each, and keeps them idle until it reads a line from stdin. It then
// sends another request on each and reports how many succeeded (`alive`) and the first error (`problem`).
func hold(arguments []string) error {
	flags := flag.NewFlagSet("hold", flag.ExitOnError)
	to := flags.String("to", "", "address:port")
	from := flags.String("from", "127.0.0.1", "source address; each has about 28,000 ephemeral ports")
	count := flags.Int("connections", 1000, "number of connections")
	if err := flags.Parse(arguments); err != nil {
		return err
	}
	clients := make([]*client, 0, *count)
	problem := ""
	for len(clients) < *count && problem == "" {
		c := newClient(*to, "/", *from)
		if _, err := c.get(); err != nil {
			problem = err.Error()
			break
		}
		clients = append(clients, c)
	}
	if err := report(map[string]any{"held": len(clients), "problem": problem}); err != nil {
		return err
	}
	bufio.NewReader(os.Stdin).ReadString('\n')
	alive, lost := 0, ""
	for _, c := range clients {
		if _, err := c.getWithoutReconnect(); err == nil {
			alive++
		} else if lost == "" {
			lost = err.Error()
		}
		c.close()
	}
	return report(map[string]any{"alive": alive, "problem": lost})
}

// getWithoutReconnect sends a request only if the connection is still open.
func (c *client) getWithoutReconnect() ([]byte, error) {
	if c.conn == nil {
		return nil, os.ErrClosed
	}
	return c.get()
}
