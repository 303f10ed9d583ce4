package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"time"
)

// bystanderVariable, if set in the environment, makes this program play the bystanders.
const bystanderVariable = "HYDRASTORE_BENCH_BYSTANDERS"

// bystanderProcess runs the bystanders in a child process. In the caller's process, their latency would include the
// wait behind its thousands of goroutines, which no real bystander has.
//
// The protocol is JSON on the child's standard input and output:
//
//  1. The parent sends a bystanderConfig. The child creates its sessions, and replies with empty bystanderStats.
//  2. The parent sends a duration. The child plays its traffic for that long, and replies with bystanderStats.
//  3. Step 2 repeats until the parent closes the child's input.
type bystanderProcess struct {
	command *exec.Cmd
	input   io.WriteCloser
	replies *json.Decoder
}

// startBystanders returns once the bystanders have their sessions on p. The caller must call stop.
func startBystanders(ctx context.Context, l *testbed, p *target, rate int) (*bystanderProcess, error) {
	config, err := createBystanderAccounts(ctx, l, p)
	if err != nil {
		return nil, err
	}
	config.Rate = rate
	config.PoolSize = int((bystanderPoolTime + bystanderPoolRoundTrips*l.rtt).Seconds() * float64(rate))
	b, err := startBystanderProcess(ctx)
	if err != nil {
		return nil, fmt.Errorf("start the bystanders: %w", err)
	}
	_, err = b.exchange(config)
	if err == nil && p.sessionCount != nil { // keys that match no profile would be stored, too, but as plain keys
		err = await(ctx, p.servers, func(ctx context.Context) error {
			return p.requireSessions(ctx, 2*bystanderSessions)
		})
	}
	if err != nil {
		b.stop()
		return nil, err
	}
	return b, nil
}

func createBystanderAccounts(ctx context.Context, l *testbed, p *target) (bystanderConfig, error) {
	if len(p.apis) == 0 {
		return bystanderConfig{RedisURLs: p.urls, Replicas: p.replicas}, nil
	}
	key, err := createApplication(ctx, filepath.Join(l.dir, p.name, "node1", "operator.sock"), "blog")
	if err != nil {
		return bystanderConfig{}, err
	}
	config := bystanderConfig{
		RedisURLs: redisURLs("blog", key, p.redisAddresses),
		APIs:      p.apis, AdminKey: p.adminKey.Reveal(), HasSites: p.hasSites,
	}
	return config, p.addUser(ctx, bystanderUser, bystanderPassword)
}

func startBystanderProcess(ctx context.Context) (*bystanderProcess, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	command := exec.CommandContext(ctx, self)
	command.Env = append(os.Environ(), bystanderVariable+"=1")
	command.Stderr = os.Stderr
	input, err := command.StdinPipe()
	if err != nil {
		return nil, err
	}
	output, err := command.StdoutPipe()
	if err != nil {
		return nil, err
	}
	return &bystanderProcess{command: command, input: input, replies: json.NewDecoder(output)}, command.Start()
}

// run plays the traffic for d.
func (b *bystanderProcess) run(d time.Duration) (bystanderStats, error) { return b.exchange(d) }

func (b *bystanderProcess) exchange(request any) (stats bystanderStats, err error) {
	if err := json.NewEncoder(b.input).Encode(request); err != nil {
		return stats, fmt.Errorf("write to the bystanders: %w", err)
	}
	if err := b.replies.Decode(&stats); err != nil {
		return stats, fmt.Errorf("read from the bystanders: %w", err)
	}
	return stats, nil
}

func (b *bystanderProcess) stop() {
	b.input.Close()
	_ = b.command.Wait() // it has printed its error
}

// serveBystandersIfChild plays the bystanders and exits, if this is their process.
func serveBystandersIfChild() {
	if os.Getenv(bystanderVariable) == "" {
		return
	}
	if err := serveBystanders(context.Background(), json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)); err != nil {
		fmt.Fprintln(os.Stderr, "bench: bystanders:", err)
		os.Exit(1)
	}
	os.Exit(0)
}

func serveBystanders(ctx context.Context, requests *json.Decoder, replies *json.Encoder) error {
	var config bystanderConfig
	if err := requests.Decode(&config); err != nil {
		return err
	}
	b, err := newBystanders(ctx, config)
	if err != nil {
		return err
	}
	var stats bystanderStats
	for {
		if err := replies.Encode(stats); err != nil {
			return err
		}
		var d time.Duration
		err := requests.Decode(&d)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		stats = b.run(ctx, d)
	}
}
