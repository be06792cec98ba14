package main

import (
	"bufio"
	"encoding/binary"
	"flag"
	"os"
	"os/signal"
	"sort"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// An exchange is one request and its outcome. Times are nanoseconds since the epoch; `due` is its scheduled time.
type exchange struct {
	due, sent, ended int64
	backend          string // name of the backend that responded
	problem          string
}

type failure struct {
	Sent    int64  `json:"sent"`
	Ended   int64  `json:"ended"`
	Problem string `json:"problem"`
}

type summary struct {
	Start     int64              `json:"start"`
	Seconds   float64            `json:"seconds"`
	Requests  int                `json:"requests"`
	PerS      float64            `json:"per_s"`
	Ms        map[string]float64 `json:"ms"`
	Responses map[string]int     `json:"responses"`
	Failed    int                `json:"failed"`
	Failures  []failure          `json:"failures"`
}

type load struct {
	to, path    string
	header      string
	rate        float64
	connections int
	duration    time.Duration
	stopped     int32
}

// sendRequests sends requests on a fixed schedule, as independent users would; rate 0 sends them back to back.
// Latency is measured from the scheduled time, so a stall counts against every request that was due during it.
// SIGTERM stops the run early and reports the results so far.
func sendRequests(arguments []string) error {
	var l load
	flags := flag.NewFlagSet("request", flag.ExitOnError)
	flags.StringVar(&l.to, "to", "", "address:port")
	flags.StringVar(&l.path, "path", "/", "request path")
	flags.StringVar(&l.header, "header", "", "a further request header, as `Name: value`")
	flags.Float64Var(&l.rate, "rate", 0, "requests per second; 0 means unlimited")
	flags.IntVar(&l.connections, "connections", 64, "number of keep-alive connections that share the requests")
	flags.DurationVar(&l.duration, "for", 10*time.Second, "duration of the run")
	log := flags.String("log", "", "request log file; 24 bytes per request: send time, end time (ns), backend index")
	if err := flags.Parse(arguments); err != nil {
		return err
	}
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM)
	go func() {
		<-signals
		atomic.StoreInt32(&l.stopped, 1)
	}()
	start, all := l.run()
	out := summarize(start, all)
	if *log != "" {
		if err := writeLog(*log, all, out.Responses); err != nil {
			return err
		}
	}
	return report(out)
}

func (l *load) run() (time.Time, []exchange) {
	clients := make([]*client, l.connections)
	for i := range clients {
		clients[i] = newClient(l.to, l.path, "")
		clients[i].addHeader(l.header)
		if err := clients[i].connect(); err != nil {
			clients[i].close() // the first request reconnects and reports the error
		}
	}
	start := time.Now().Add(20 * time.Millisecond)
	results := make([][]exchange, l.connections)
	var group sync.WaitGroup
	for i, c := range clients {
		group.Add(1)
		go func(i int, c *client) {
			defer group.Done()
			results[i] = l.runClient(c, start, i)
		}(i, c)
	}
	group.Wait()
	var all []exchange
	for i, result := range results {
		clients[i].close()
		all = append(all, result...)
	}
	sort.Slice(all, func(i, j int) bool { return all[i].sent < all[j].sent })
	return start, all
}

func (l *load) runClient(c *client, start time.Time, number int) []exchange {
	end := start.Add(l.duration)
	deadline := end.Add(requestTimeout).UnixNano() // requests that are still unsent by then are dropped
	period, offset := time.Duration(0), time.Duration(0)
	if l.rate > 0 {
		period = time.Duration(float64(l.connections) / l.rate * float64(time.Second))
		offset = period * time.Duration(number) / time.Duration(l.connections)
	}
	names := map[string]string{}
	out := make([]exchange, 0, 1024)
	due := start.Add(offset)
	for due.Before(end) && atomic.LoadInt32(&l.stopped) == 0 {
		if wait := time.Until(due); wait > 0 {
			time.Sleep(wait)
		}
		out = append(out, sendOne(c, due, names))
		if out[len(out)-1].ended > deadline {
			break
		}
		if due = due.Add(period); l.rate == 0 {
			due = time.Now()
		}
	}
	return out
}

func sendOne(c *client, due time.Time, names map[string]string) exchange {
	sent := time.Now()
	body, err := c.get()
	item := exchange{due: due.UnixNano(), sent: sent.UnixNano(), ended: time.Now().UnixNano()}
	if err != nil {
		item.problem = err.Error()
		return item
	}
	name, known := names[string(body)]
	if !known {
		name = string(body)
		names[name] = name
	}
	item.backend = name
	return item
}

func summarize(start time.Time, all []exchange) summary {
	out := summary{Start: start.UnixNano(), Requests: len(all), Responses: map[string]int{}, Failures: []failure{}}
	last := out.Start
	latencies := make([]int64, 0, len(all))
	for _, item := range all {
		if item.ended > last {
			last = item.ended
		}
		if item.problem != "" {
			out.Failed++
			if len(out.Failures) < 100_000 {
				out.Failures = append(out.Failures, failure{item.sent, item.ended, item.problem})
			}
			continue
		}
		out.Responses[item.backend]++
		latencies = append(latencies, item.ended-item.due)
	}
	out.Seconds = float64(last-out.Start) / 1e9
	out.PerS = float64(len(latencies)) / out.Seconds
	out.Ms = percentiles(latencies)
	return out
}

func percentiles(latencies []int64) map[string]float64 {
	sort.Slice(latencies, func(i, j int) bool { return latencies[i] < latencies[j] })
	result := map[string]float64{}
	for name, quantile := range map[string]float64{"p50": 0.5, "p90": 0.9, "p99": 0.99, "p999": 0.999, "max": 1} {
		if len(latencies) > 0 {
			result[name] = float64(latencies[int(quantile*float64(len(latencies)-1))]) / 1e6
		}
	}
	return result
}

// writeLog writes the request log. Backends are numbered in name order; -1 marks a failure.
func writeLog(path string, all []exchange, responses map[string]int) error {
	names := make([]string, 0, len(responses))
	for name := range responses {
		names = append(names, name)
	}
	sort.Strings(names)
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	defer file.Close()
	buffer := bufio.NewWriter(file)
	for _, item := range all {
		index := int64(sort.SearchStrings(names, item.backend))
		if item.problem != "" {
			index = -1
		}
		if err := binary.Write(buffer, binary.LittleEndian, [3]int64{item.sent, item.ended, index}); err != nil {
			return err
		}
	}
	return buffer.Flush()
}
