package client

import (
	"context"
	"encoding/json"
	"net/http"
	"strconv"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

// decode returns the Meta from the headers and, if to is not nil, decodes the body into it.
func (r rawResponse) decode(to any) (session.ResponseMeta, error) {
	meta := session.ResponseMeta{Index: session.LogPosition(r.header.Get("Hydrastore-Index")), Age: -1}
	if ms, err := strconv.ParseInt(r.header.Get("Hydrastore-Age-Ms"), 10, 64); err == nil {
		meta.Age = time.Duration(ms) * time.Millisecond
	}
	if to == nil {
		return meta, nil
	}
	if err := json.Unmarshal(r.body, to); err != nil {
		return meta, errMalformedResponse(err)
	}
	return meta, nil
}

func errMalformedResponse(err error) error {
	return &session.Error{
		Code:    session.CodeInternal,
		Message: "malformed response: check that this is a Hydrastore node with a compatible version",
		Err:     err,
	}
}

// fetchAndDecode sends r and decodes the response into a model.
func fetchAndDecode[M any](ctx context.Context, c *Client, r *request) (model M, meta session.ResponseMeta, err error) {
	a, err := c.doWithFailover(ctx, r)
	if err == nil {
		meta, err = a.decode(&model)
	}
	return model, meta, err
}

// fetchResult sends r, decodes the response and converts it with toDomain. After an error it returns the zero T.
func fetchResult[M, T any](
	ctx context.Context, c *Client, r *request, toDomain func(M, session.ResponseMeta) T,
) (T, error) {
	model, meta, err := fetchAndDecode[M](ctx, c, r)
	if err != nil {
		var zero T
		return zero, err
	}
	return toDomain(model, meta), nil
}

// doExpectingNoContent sends a request whose response has no body.
func (c *Client) doExpectingNoContent(ctx context.Context, r *request) (session.ResponseMeta, error) {
	a, err := c.doWithFailover(ctx, r)
	if err != nil {
		return session.ResponseMeta{}, err
	}
	return a.decode(nil)
}

// deleteResource sends a DELETE for one resource.
func (c *Client) deleteResource(ctx context.Context, path string, options []Option) (session.ResponseMeta, error) {
	r := c.newRequest(http.MethodDelete, path, options)
	r.notFoundOK = true
	return c.doExpectingNoContent(ctx, r)
}
