package client

import (
	"context"
	"encoding/json"
	"net/http"
	"strconv"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

// read decodes the body, if to is not nil, and the Meta that stands in the headers.
func (a answer) read(to any) (session.Meta, error) {
	meta := session.Meta{Index: session.IndexToken(a.header.Get("Hydrastore-Index")), Age: -1}
	if ms, err := strconv.ParseInt(a.header.Get("Hydrastore-Age-Ms"), 10, 64); err == nil {
		meta.Age = time.Duration(ms) * time.Millisecond
	}
	if to == nil {
		return meta, nil
	}
	if err := json.Unmarshal(a.body, to); err != nil {
		return meta, unreadable(err)
	}
	return meta, nil
}

func unreadable(err error) error {
	return &session.Error{
		Code:    session.CodeInternal,
		Message: "the answer cannot be read: is this a node of Hydrastore, and not too old?",
		Err:     err,
	}
}

// fetch sends r and decodes the response into a model.
func fetch[M any](ctx context.Context, c *Client, r *request) (model M, meta session.Meta, err error) {
	a, err := c.do(ctx, r)
	if err == nil {
		meta, err = a.read(&model)
	}
	return model, meta, err
}

// result is fetch followed by the model's mapping. After an error it returns the zero T.
func result[M, T any](ctx context.Context, c *Client, r *request, toDomain func(M, session.Meta) T) (T, error) {
	model, meta, err := fetch[M](ctx, c, r)
	if err != nil {
		var zero T
		return zero, err
	}
	return toDomain(model, meta), nil
}

// change sends a request whose answer has no body.
func (c *Client) change(ctx context.Context, r *request) (session.Meta, error) {
	a, err := c.do(ctx, r)
	if err != nil {
		return session.Meta{}, err
	}
	return a.read(nil)
}

// deletion sends a DELETE of one named thing.
func (c *Client) deletion(ctx context.Context, path string, options []Option) (session.Meta, error) {
	r := c.request(http.MethodDelete, path, options)
	r.gone = true
	return c.change(ctx, r)
}
