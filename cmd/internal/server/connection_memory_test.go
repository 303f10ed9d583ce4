package server_test

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"strconv"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

func TestHTTPConnections_LimitFollowsData(t *testing.T) {
	t.Parallel()
	const sessionBytes, dataBytes, fullLimit = 128 << 10, 80 << 20, 1706 // less the part of the Redis connection
	address, socket := testutil.ReserveAddress(t), newDataDir(t)+"/operator.sock"
	certFile, keyFile, pool := testutil.LoopbackCert(t)
	s, _ := startLogged(t, map[string]string{
		"limits.memory": "432MiB", "api.socket": socket, "api.tls.cert_file": certFile, "api.tls.key_file": keyFile,
		"protocols.redis.listen": address, "protocols.redis.allow_unencrypted": "true",
	})
	application := redis.NewClient(&redis.Options{
		Addr: address, Password: addApplication(t, s, socket).Reveal(), ReadTimeout: testutil.Timeout,
		TLSConfig: &tls.Config{RootCAs: pool},
	})
	defer application.Close()
	limit := func() int { return scrapeGauge(t, socket, "hydrastore_http_max_connections") }
	whileEmpty := limit() // 1,728, unless the open file limit is low

	const original = "sess:0123456789abcdef"
	incompressible := make([]byte, sessionBytes)
	_, _ = rand.Read(incompressible) // never fails
	_, err := application.Pipelined(t.Context(), func(pipeline redis.Pipeliner) error {
		pipeline.Set(t.Context(), original, incompressible, 0)
		for i := range dataBytes / sessionBytes {
			pipeline.Copy(t.Context(), original, fmt.Sprint(original, i), 0, false)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	testutil.Eventually(t, "the lower limit", func() bool { return limit() <= min(whileEmpty, fullLimit) })
	if err := application.FlushAll(t.Context()).Err(); err != nil {
		t.Fatal(err)
	}
	testutil.Eventually(t, "the first limit", func() bool { return limit() == whileEmpty })
}

func TestConnectionMemory_CoversRedisAndSentinelPorts(t *testing.T) {
	t.Parallel()
	redisAddress, sentinelAddress := testutil.ReserveAddress(t), testutil.ReserveAddress(t)
	socket := newDataDir(t) + "/operator.sock"
	startLogged(t, map[string]string{
		"api.socket": socket, "protocols.redis.allow_unencrypted": "true",
		"protocols.redis.listen": redisAddress, "protocols.sentinel.listen": sentinelAddress,
	})
	// Until the node is available, the Sentinel closes each connection at once.
	testutil.Eventually(t, "the Sentinel", func() bool { return repliesToPing(sentinelAddress) })
	charged := func() int { return scrapeGauge(t, socket, "hydrastore_connection_memory_bytes") }
	for _, address := range []string{redisAddress, sentinelAddress} {
		testutil.Eventually(t, "no connection", func() bool { return charged() == 0 })
		conn, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		testutil.Eventually(t, "a connection at "+address, func() bool { return charged() > 0 })
		conn.Close()
	}
}

// scrapeGauge reads a metric without labels from the operator socket.
func scrapeGauge(t *testing.T, socket, name string) int {
	t.Helper()
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", socket)
	}
	operator := &http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
	response, err := operator.Get("http://node/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	match := regexp.MustCompile(`(?m)^` + name + ` (\d+)$`).FindSubmatch(text)
	if err != nil || match == nil {
		t.Fatalf("/metrics has no %s: %s, %v", name, response.Status, err)
	}
	value, _ := strconv.Atoi(string(match[1])) // it consists of digits
	return value
}
