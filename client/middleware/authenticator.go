package middleware

import (
	"context"
	"errors"
	"net/http"
	"slices"

	"github.com/hydrastore/hydrastore/client"
	"github.com/hydrastore/hydrastore/session"
)

// Authenticator checks the session keys of requests. It is safe for concurrent use.
type Authenticator struct {
	service *client.Client
	config  Config
}

// New returns an Authenticator. The key of service, in client.Config.Key, must have the role service and should be
// permanent. New does not contact the cluster.
func New(service *client.Client, config Config) (*Authenticator, error) {
	if service == nil {
		return nil, errors.New("middleware: give a client with the application's service key")
	}
	if err := config.Validate(); err != nil {
		return nil, err
	}
	config.Options = slices.Clone(config.Options)
	if config.ClientIP == nil {
		config.ClientIP = remoteIP
	}
	if config.ErrorHandler == nil {
		config.ErrorHandler = writeRejection
	}
	return &Authenticator{service: service, config: config}, nil
}

// Handler returns a handler that calls next for accepted requests, and Config.ErrorHandler for the others.
func (a *Authenticator) Handler(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		accepted, rejection := a.Authenticate(w, r)
		if rejection != nil {
			a.config.ErrorHandler(w, r, rejection)
			return
		}
		next.ServeHTTP(w, accepted)
	})
}

// Authenticate is the basis of Handler and of adapters for other frameworks. It returns either the request to pass on,
// with the session in its context, or a Rejection. It sets response headers, but writes no status or body.
func (a *Authenticator) Authenticate(w http.ResponseWriter, r *http.Request) (*http.Request, *Rejection) {
	if a.config.Cookie != "" {
		w.Header().Add("Vary", "Cookie") // shared caches take only Authorization as a sign of a private response
	}
	s, err := a.sessionOf(r)
	if err == nil {
		return r.WithContext(NewContext(r.Context(), s)), nil
	}
	if a.config.Optional && isInvalidUserKey(err) {
		return r, nil
	}
	return nil, reject(w.Header(), err)
}

// sessionOf returns the request's session if it is valid for this application.
func (a *Authenticator) sessionOf(r *http.Request) (Session, error) {
	presented, err := a.presentedKey(r)
	if err != nil {
		return Session{}, err
	}
	checked, err := a.check(r.Context(), presented)
	if err != nil {
		return Session{}, err
	}
	// The cluster lets a service present the keys of sites and protocols, too.
	if checked.Audience != a.config.Audience {
		return Session{}, session.Errorf(session.CodeUnauthenticated, "the session key is for another audience")
	}
	if checked.Anonymous && !a.config.Optional {
		return Session{}, session.Errorf(session.CodeUnauthenticated, "the session is anonymous")
	}
	return Session{CheckResult: checked, Presented: presented}, nil
}

func (a *Authenticator) check(ctx context.Context, presented session.PresentedKey) (session.CheckResult, error) {
	if a.config.Cache != nil {
		return a.config.Cache.Check(ctx, presented)
	}
	options := append([]client.Option{client.For(presented)}, a.config.Options...)
	return a.service.Check(ctx, options...)
}
