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
func (a rawResponse) decode(to any) (session.Meta, error) {
	meta := session.Meta{Index: session.LogPosition(a.header.Get("Hydrastore-Index")), Age: -1}
	if ms, err := strconv.ParseInt(a.header.Get("Hydrastore-Age-Ms"), 10, 64); err == nil {
		meta.Age = time.Duration(ms) * time.Millisecond
	}
	if to == nil {
		return meta, nil
	}
	if err := json.Unmarshal(a.body, to); err != nil {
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

// fetchModel sends r and decodes the response into a model.
func fetchModel[M any](ctx context.Context, c *Client, r *request) (model M, meta session.Meta, err error) {
	a, err := c.doWithFailover(ctx, r)
	if err == nil {
		meta, err = a.decode(&model)
	}
	return model, meta, err
}

// fetchResult is fetch followed by the model's mapping. After an error it returns the zero T.
func fetchResult[M, T any](ctx context.Context, c *Client, r *request, toDomain func(M, session.Meta) T) (T, error) {
	model, meta, err := fetchModel[M](ctx, c, r)
	if err != nil {
		var zero T
		return zero, err
	}
	return toDomain(model, meta), nil
}

// doNoContent sends a request whose response has no body.
func (c *Client) doNoContent(ctx context.Context, r *request) (session.Meta, error) {
	a, err := c.doWithFailover(ctx, r)
	if err != nil {
		return session.Meta{}, err
	}
	return a.decode(nil)
}

// deleteResource sends a DELETE for one resource.
func (c *Client) deleteResource(ctx context.Context, path string, options []Option) (session.Meta, error) {
	r := c.newRequest(http.MethodDelete, path, options)
	r.notFoundOK = true
	return c.doNoContent(ctx, r)
}
