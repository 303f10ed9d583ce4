package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"
)

func TestMain(m *testing.M) {
	serveBystandersIfChild()
	m.Run()
}

// Runs the whole benchmark with the simplest target.
func TestRun_Echo(t *testing.T) {
	t.Parallel()
	var out, messages bytes.Buffer
	line := "-peers echo -work create,check,mixed -clients 2 -time 100ms -turn 20ms -o json"
	o, err := parse(strings.Fields(line), &messages)
	if err != nil {
		t.Fatal(err)
	}
	if err := o.run(t.Context(), &out, &messages); err != nil {
		t.Fatalf("%v\n%s", err, messages.String())
	}
	var got report
	if err := json.Unmarshal(out.Bytes(), &got); err != nil {
		t.Fatalf("%v in %s", err, out.String())
	}
	if len(got.Rows) != 3 || len(got.Configurations) != 1 {
		t.Fatalf("got %s, want three rows and one configuration", out.String())
	}
	for _, r := range got.Rows {
		if r.Peer != "echo" || r.Ratio != 1 || r.CPU <= 0 || r.Rate <= 0 || r.P50 <= 0 || r.P99 < r.P50 {
			t.Errorf("got %+v", r)
		}
	}
}

func TestParse(t *testing.T) {
	t.Parallel()
	for line, peers := range map[string][]string{
		"":                           {"hydrastore", "etcd", "redis", "echo"},
		"-against v1":                {"hydrastore@v1", "hydrastore"},
		"-against v1 -peers redis":   {"hydrastore@v1", "redis"},
		"-peers echo -clients 3,500": {"echo"},
		"-page-views -against v1":    {"redis", "hydrastore@v1", "hydrastore"},
		"-pressure":                  {"redis", "hydrastore"},
		"-work get,get16":            {"redis-single", "hydrastore"},
	} {
		o, err := parse(strings.Fields(line), t.Output())
		if err != nil || !slices.Equal(o.peers, peers) {
			t.Errorf("%q: got %v, %v; want %v", line, o.peers, err, peers)
		}
	}
	o, err := parse(strings.Fields("-set node.log_store=wal -set api.drain_delay=0s"), t.Output())
	if want := []string{"--node-log-store=wal", "--api-drain-delay=0s"}; err != nil || !slices.Equal(o.settings, want) {
		t.Errorf("got %v, %v; want %v", o.settings, err, want)
	}
	for line, want := range map[string]string{
		"-work nap": `unknown workload "nap"`, "-clients 0": `"0" is not a positive number`, "-o xml": "text or json", "-set wal": "NAME=VALUE",
		"-tls": "require -page-views", "-page-views -frameworks cobol": `unknown framework "cobol"`,
		"-page-views -sessions 10": "between 1 and -sessions", "-page-views -store local": "require -store raft",
		"-sizing -page-views": "excludes -page-views", "-sizing -sessions 0": "at least one session",
		"-logouts -store redis": "-logouts excludes", "-pressure -sizing": "-pressure excludes",
		"-pressure -cases nap": `unknown case "nap"`, "-separate": "requires -pressure",
	} {
		var messages bytes.Buffer
		if _, err := parse(strings.Fields(line), &messages); err == nil || !strings.Contains(messages.String(), want) {
			t.Errorf("%q: got %v and %q, want %q", line, err, messages.String(), want)
		}
	}
}

// Uses the installed Redis.
func TestRun_RedisGet(t *testing.T) {
	t.Parallel()
	var out, messages bytes.Buffer
	line := "-peers redis-single -work get,get16,check -clients 3 -time 100ms -turn 20ms -o json"
	o, err := parse(strings.Fields(line), &messages)
	if err != nil {
		t.Fatal(err)
	}
	if err := o.run(t.Context(), &out, &messages); err != nil {
		t.Fatalf("%v\n%s", err, messages.String())
	}
	var got report
	if err := json.Unmarshal(out.Bytes(), &got); err != nil {
		t.Fatalf("%v in %s", err, out.String())
	}
	if len(got.Rows) != 2 || got.Rows[0].Work != "get" || got.Rows[1].Work != "get16" {
		t.Fatalf("got %s, want a row for each work over the Redis protocol", out.String())
	}
	for _, r := range got.Rows {
		if r.CPU <= 0 || r.Rate <= 0 || r.P50 <= 0 || r.P99 < r.P50 {
			t.Errorf("got %+v", r)
		}
	}
}

// Uses the installed Redis. The test binary also plays the bystanders.
func TestRun_Pressure(t *testing.T) {
	t.Parallel()
	var out, messages bytes.Buffer
	o, err := parse(strings.Fields("-pressure -peers redis -cases pipelined-reads -period 300ms -o json"), &messages)
	if err != nil {
		t.Fatal(err)
	}
	if err := o.run(t.Context(), &out, &messages); err != nil {
		t.Fatalf("%v\n%s", err, messages.String())
	}
	var got report
	if err := json.Unmarshal(out.Bytes(), &got); err != nil || len(got.Pressure) != 1 {
		t.Fatalf("got %s, %v; want one row", out.String(), err)
	}
	if r := got.Pressure[0]; r.Sent == 0 || r.Idle.ApplicationP99 <= 0 || r.Bystanders.ApplicationP99 <= 0 {
		t.Errorf("got %+v, want requests of the caller and latencies of the bystanders", r)
	}
}

func TestRun_PressurePrintsCasesBeforeError(t *testing.T) {
	t.Parallel()
	var out, messages bytes.Buffer
	o, err := parse(strings.Fields("-pressure -peers redis -cases pipelined-reads -period 100ms"), &messages)
	if err != nil {
		t.Fatal(err)
	}
	errPrepare := errors.New("no room")
	fail := func(context.Context, *target) (callerFactory, error) { return nil, errPrepare }
	o.pressure.cases = append(o.pressure.cases, pressureCase{name: "broken", prepare: fail})
	if err := o.run(t.Context(), &out, &messages); !errors.Is(err, errPrepare) {
		t.Errorf("got %v, want %v", err, errPrepare)
	}
	if !strings.Contains(out.String(), "| pipelined-reads | redis |") {
		t.Errorf("the output lacks the finished case:\n%s", out.String())
	}
}
