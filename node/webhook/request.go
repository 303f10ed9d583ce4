package webhook

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

const (
	// maxResponseHeaderBytes replaces Go's default of 10 MiB, because short fields take many times their size.
	maxResponseHeaderBytes = 64 << 10

	// requestTimeout is how long a receiver may take for one event.
	requestTimeout = 10 * time.Second
	// maxResponseBytes is how much of a response body is read and discarded so that the connection can be reused.
	maxResponseBytes = 64 << 10
)

// payload is the body of a request.
type payload struct {
	Type      session.EventKind `json:"type"`
	Timestamp time.Time         `json:"timestamp"`
	Data      session.Event     `json:"data"`
}

// signPayload returns the Webhook-Signature header: one signature per secret.
func signPayload(secrets [][]byte, id, timestamp string, body []byte) string {
	signatures := make([]string, len(secrets))
	for i, secret := range secrets {
		mac := hmac.New(sha256.New, secret)
		fmt.Fprintf(mac, "%s.%s.%s", id, timestamp, body)
		signatures[i] = "v1," + base64.StdEncoding.EncodeToString(mac.Sum(nil))
	}
	return strings.Join(signatures, " ")
}

func newHTTPClient(roots *x509.CertPool) *http.Client {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.TLSClientConfig = &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}
	transport.MaxResponseHeaderBytes = maxResponseHeaderBytes
	return &http.Client{
		Transport: transport, Timeout: requestTimeout,
		// Never follow a redirect away from the configured receiver.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// postEvent sends one event once. Only a 2xx response acknowledges it.
func (s *Sender) postEvent(ctx context.Context, id string, e *session.Event) error {
	body, err := json.Marshal(payload{Type: e.Kind, Timestamp: e.Time, Data: *e})
	if err != nil {
		return fmt.Errorf("encode an event: %w", err)
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, s.config.URL, bytes.NewReader(body))
	if err != nil {
		return fmt.Errorf("create request: %w", err)
	}
	timestamp := strconv.FormatInt(time.Now().Unix(), 10)
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("User-Agent", "hydrastore-webhook")
	r.Header.Set("Webhook-Id", id)
	r.Header.Set("Webhook-Timestamp", timestamp)
	r.Header.Set("Webhook-Signature", signPayload(s.config.Secrets, id, timestamp, body))
	response, err := s.http.Do(r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	_, _ = io.Copy(io.Discard, io.LimitReader(response.Body, maxResponseBytes))
	if response.StatusCode/100 != 2 {
		return statusError(response.StatusCode)
	}
	return nil
}

// statusError is the status of a response that does not acknowledge its event.
type statusError int

func (e statusError) Error() string {
	return "the receiver responded with status " + strconv.Itoa(int(e))
}

// isRejection reports whether a response may be about the content of its event, like that of a validator or a web
// application firewall.
func isRejection(err error) bool {
	status, _ := errors.AsType[statusError](err)
	switch status {
	case http.StatusBadRequest, http.StatusForbidden, http.StatusNotAcceptable, http.StatusRequestEntityTooLarge,
		http.StatusUnprocessableEntity:
		return true
	}
	return false
}
