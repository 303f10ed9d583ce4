package dev

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"
)

// apiClient sends plain HTTP requests to one node, like the printed curl commands.
type apiClient struct {
	base   string
	client *http.Client
}

const (
	requestTimeout   = 30 * time.Second
	maxResponseBytes = 1 << 20
)

// apiResponse holds the response fields that the demonstration uses.
type apiResponse struct {
	status int

	Key       string    `json:"key"`
	ID        string    `json:"id"`
	User      string    `json:"user"`
	Number    int       `json:"number"`
	ExpiresAt time.Time `json:"expires_at"`
	Address   string    `json:"address"`
	Detail    string    `json:"detail"`
	LeaderID  string    `json:"leader_id"`
	Members   []struct {
		ID   string `json:"id"`
		Name string `json:"name"`
	} `json:"members"`
}

// nodeClient returns a client for the public API of node i.
func (c *cluster) nodeClient(nodeIndex int) apiClient {
	return apiClient{base: c.layouts[nodeIndex].url(), client: http.DefaultClient}
}

// operatorClient returns a client for the first node's operator socket.
func (c *cluster) operatorClient() apiClient {
	socket := c.operatorSocketPath(0)
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, "unix", socket)
	}
	return apiClient{
		base:   "http://operator",
		client: &http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}},
	}
}

// do sends a request and decodes the response. An error status is not an error: the caller checks it.
func (c apiClient) do(ctx context.Context, method, path, key string, body any) (apiResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var content io.Reader
	if body != nil {
		text, err := json.Marshal(body)
		if err != nil {
			return apiResponse{}, fmt.Errorf("encode request: %w", err)
		}
		content = bytes.NewReader(text)
	}
	request, err := http.NewRequestWithContext(ctx, method, c.base+path, content)
	if err != nil {
		return apiResponse{}, fmt.Errorf("create request: %w", err)
	}
	if body != nil {
		request.Header.Set("Content-Type", "application/json")
	}
	if key != "" {
		request.Header.Set("Authorization", "Bearer "+key)
	}
	response, err := c.client.Do(request)
	if err != nil {
		return apiResponse{}, err
	}
	defer response.Body.Close()
	a := apiResponse{status: response.StatusCode}
	text, err := io.ReadAll(io.LimitReader(response.Body, maxResponseBytes))
	if err != nil {
		return apiResponse{}, fmt.Errorf("read response to %s %s: %w", method, path, err)
	}
	if len(text) == 0 {
		return a, nil
	}
	if err := json.Unmarshal(text, &a); err != nil {
		return apiResponse{}, fmt.Errorf("decode response to %s %s (status %d): %w", method, path, a.status, err)
	}
	return a, nil
}

// doExpectingStatus is like do, but returns an error unless the status is one of wanted.
func (c apiClient) doExpectingStatus(
	ctx context.Context, method, path, key string, body any, wantStatuses ...int,
) (apiResponse, error) {
	a, err := c.do(ctx, method, path, key, body)
	if err != nil {
		return a, err
	}
	for _, status := range wantStatuses {
		if a.status == status {
			return a, nil
		}
	}
	return a, fmt.Errorf("%s %s returned %d: %s", method, path, a.status, a.Detail)
}
