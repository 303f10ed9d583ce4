package main

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/hydrastore/hydrastore/session"
)

// viewTimeout limits one round trip. It exceeds Hydrastore's request timeout.
const viewTimeout = 20 * time.Second

// view is one scheduled page view. It is prepared before the run, so that the client uses little CPU during it.
type view struct {
	due      time.Duration // since the start of the run
	atOnce   bool          // it ignores due, and its latency counts from when a connection is free
	commands []command
	// Of a native session:
	path, user string
	key        session.Key
}

// viewConn is one connection of an application server. It never retries.
type viewConn interface {
	// view returns an error unless every reply is the expected one.
	view(context.Context, view) error
	io.Closer
}

// redisConn is a viewConn over the Redis protocol.
type redisConn struct {
	*redis.Client
	replicas int // of a Redis master; 0 for Hydrastore, which needs no WAIT
}

// dialRedis opens the nth connection. Connections are spread over the target's servers.
func (t *target) dialRedis(ctx context.Context, nth int) (redisConn, error) {
	options, err := redis.ParseURL(t.urls[nth%len(t.urls)])
	if err != nil {
		return redisConn{}, err
	}
	options.TLSConfig = t.tls
	options.ReadTimeout = viewTimeout
	options.WriteTimeout = viewTimeout
	options.Protocol = 2
	options.PoolSize = 1
	options.MaxRetries = -1
	c := redisConn{Client: redis.NewClient(options), replicas: t.replicas}
	// Not Ping: go-redis has a separate pool for pipelines, and the first view would include the handshake.
	if err := c.send(ctx, []command{{args: []any{"PING"}, want: "PONG"}}, 0); err != nil {
		return redisConn{}, errors.Join(err, c.Close())
	}
	return c, nil
}

func (c redisConn) view(ctx context.Context, v view) error {
	for i, next := range v.commands {
		replicas := 0
		if next.durable {
			replicas = min(1, c.replicas) // with the master, a majority
		}
		if err := c.send(ctx, v.commands[i:i+1], replicas); err != nil {
			return err
		}
	}
	return nil
}

// send sends the commands in one pipeline, followed by WAIT unless replicas is 0, and validates the replies.
func (c redisConn) send(ctx context.Context, commands []command, replicas int) error {
	pipe := c.Pipeline()
	replies := make([]*redis.Cmd, len(commands))
	for i, next := range commands {
		replies[i] = pipe.Do(ctx, next.args...)
	}
	var wait *redis.Cmd
	if replicas > 0 {
		wait = pipe.Do(ctx, "WAIT", replicas, (viewTimeout / 2).Milliseconds())
	}
	_, pipeErr := pipe.Exec(ctx)
	for i, next := range commands {
		if err := replies[i].Err(); err != nil {
			return fmt.Errorf("%s: %w", next.args[0], err)
		}
		if !strings.Contains(fmt.Sprint(replies[i].Val()), next.want) {
			return fmt.Errorf("%s: the reply does not contain %q", next.args[0], next.want)
		}
	}
	if pipeErr != nil || wait == nil {
		return pipeErr
	}
	if got, _ := wait.Int(); got < replicas { // 0 if malformed
		return fmt.Errorf("WAIT: %d of %d replicas have the write", got, replicas)
	}
	return nil
}

// oneTimeConn is a viewConn that connects and sends AUTH for each view. It supports only commands that return a string.
// It does without go-redis, whose handshake has more commands.
type oneTimeConn struct {
	*redis.Options
	target *target
}

func (t *target) newOneTimeConn(nth int) (oneTimeConn, error) {
	options, err := redis.ParseURL(t.urls[nth%len(t.urls)])
	return oneTimeConn{Options: options, target: t}, err
}

func (c oneTimeConn) view(ctx context.Context, v view) error {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", c.Addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(viewTimeout)); err != nil {
		return err
	}
	if c.target.tls != nil {
		conn = tls.Client(conn, &tls.Config{RootCAs: c.target.tls.RootCAs, ServerName: "127.0.0.1"})
	}
	stream := bufio.NewReadWriter(bufio.NewReader(conn), bufio.NewWriter(conn))
	auth := command{args: []any{"AUTH", cmp.Or(c.Username, "default"), cmp.Or(c.Password, "any")}, want: "+OK"}
	for _, next := range append([]command{auth}, v.commands...) {
		if err := roundTrip(stream, next); err != nil {
			return fmt.Errorf("%s: %w", next.args[0], err)
		}
	}
	return nil
}

func roundTrip(stream *bufio.ReadWriter, c command) error {
	fmt.Fprintf(stream, "*%d\r\n", len(c.args))
	for _, arg := range c.args {
		fmt.Fprintf(stream, "$%d\r\n%s\r\n", len(arg.(string)), arg)
	}
	if err := stream.Flush(); err != nil {
		return err
	}
	reply, err := stream.ReadString('\n')
	if err == nil && reply[0] == '$' && reply[1] != '-' {
		reply, err = stream.ReadString('\n') // the sessions have no line breaks
	}
	if err == nil && !strings.Contains(reply, c.want) {
		return fmt.Errorf("the reply does not contain %q", c.want)
	}
	return err
}

// Close does nothing.
func (oneTimeConn) Close() error { return nil }

// httpConn is a viewConn over HTTP/1.1, as a reverse proxy uses it.
type httpConn struct {
	client *http.Client
	base   string // URL
}

// dialHTTP opens the nth connection. Connections are spread over the target's servers.
func (t *target) dialHTTP(ctx context.Context, nth int) (httpConn, error) {
	c := httpConn{
		client: &http.Client{Transport: &http.Transport{TLSClientConfig: t.tls}, Timeout: viewTimeout},
		base:   "http://" + t.apis[nth%len(t.apis)],
	}
	if t.tls != nil {
		c.base = strings.Replace(c.base, "http", "https", 1)
	}
	return c, c.view(ctx, view{path: "/readyz"})
}

func (c httpConn) view(ctx context.Context, v view) error {
	header, body, err := c.get(ctx, v)
	if err == nil && header.Get("Remote-User") != v.user && !strings.Contains(body, v.user) {
		return fmt.Errorf("GET %s: the response does not name user %s", v.path, v.user)
	}
	return err
}

// get returns a successful response.
func (c httpConn) get(ctx context.Context, v view) (http.Header, string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, c.base+v.path, nil)
	if err != nil {
		return nil, "", err
	}
	if !v.key.IsZero() {
		request.Header.Set("Authorization", "Bearer "+v.key.Reveal())
	}
	response, err := c.client.Do(request)
	if err != nil {
		return nil, "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK && response.StatusCode != http.StatusNoContent {
		err = fmt.Errorf("GET %s: %s", v.path, response.Status)
	}
	return response.Header, string(body), err
}

// Close closes the connection.
func (c httpConn) Close() error {
	c.client.CloseIdleConnections()
	return nil
}
