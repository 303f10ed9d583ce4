package server_test

import (
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strconv"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

func TestHTTPConnections_LimitFollowsData(t *testing.T) {
	t.Parallel()
	const sessionBytes, dataBytes, lowestLimit = 128 << 10, 170 << 20, 2048
	address, socket := testutil.ReserveAddress(t), newDataDir(t)+"/operator.sock"
	s, _ := startLogged(t, map[string]string{
		"limits.memory": "520MiB", "api.socket": socket,
		"protocols.redis.listen": address, "protocols.redis.allow_unencrypted": "true",
	})
	application := redis.NewClient(&redis.Options{
		Addr: address, Password: addApplication(t, s, socket).Reveal(), ReadTimeout: testutil.Timeout,
	})
	defer application.Close()
	whileEmpty := scrapeConnectionLimit(t, s.Address()) // 2,080, unless the open file limit is low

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
	testutil.Eventually(t, "the lower limit", func() bool {
		return scrapeConnectionLimit(t, s.Address()) == min(whileEmpty, lowestLimit)
	})
	if err := application.FlushAll(t.Context()).Err(); err != nil {
		t.Fatal(err)
	}
	testutil.Eventually(t, "the first limit", func() bool { return scrapeConnectionLimit(t, s.Address()) == whileEmpty })
}

func scrapeConnectionLimit(t *testing.T, address string) int {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+address+"/metrics", nil)
	if err != nil {
		t.Fatal(err)
	}
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	match := regexp.MustCompile(`(?m)^hydrastore_http_max_connections (\d+)$`).FindSubmatch(text)
	if err != nil || match == nil {
		t.Fatalf("/metrics has no limit of connections: %s, %v", response.Status, err)
	}
	limit, _ := strconv.Atoi(string(match[1])) // it consists of digits
	return limit
}
