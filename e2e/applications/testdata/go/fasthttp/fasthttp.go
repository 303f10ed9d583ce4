// Package fasthttpsession keeps sessions with fasthttp/session.
package fasthttpsession

import (
	"encoding/json"
	"log"
	"time"

	"github.com/fasthttp/session/v2"
	"github.com/fasthttp/session/v2/providers/redis"
	goredis "github.com/redis/go-redis/v9"
	"github.com/valyala/fasthttp"

	"shop/page"
)

type application struct {
	sessions *session.Session
	store    *redis.Provider
}

// New makes the application.
func New(store string, idle time.Duration) (fasthttp.RequestHandler, error) {
	options, err := goredis.ParseURL(store)
	if err != nil {
		return nil, err
	}
	provider, err := redis.New(redis.Config{
		KeyPrefix: "session", Addr: options.Addr, Username: options.Username, Password: options.Password, DB: options.DB,
		TLSConfig: options.TLSConfig,
	})
	if err != nil {
		return nil, err
	}
	config := session.NewDefaultConfig()
	config.Expiration = idle
	a := application{sessions: session.New(config), store: provider}
	if err := a.sessions.SetProvider(provider); err != nil {
		return nil, err
	}
	return func(c *fasthttp.RequestCtx) {
		body, err := a.route(c)
		switch {
		case err != nil:
			log.Print(err)
			c.Error("the sessions cannot be reached", fasthttp.StatusInternalServerError)
		case body == nil:
			c.NotFound()
		default:
			c.SetContentType("application/json")
			_ = json.NewEncoder(c).Encode(body) // the browser may be gone
		}
	}, nil
}

// route returns nil for an unknown route.
func (a application) route(c *fasthttp.RequestCtx) (any, error) {
	switch string(c.Method()) + " " + string(c.Path()) {
	case "GET /":
		kept, err := a.sessions.Get(c)
		if err != nil {
			return nil, err
		}
		return of(kept), nil
	case "POST /change":
		return a.change(c, func(kept *session.Store) error {
			kept.Set("n", of(kept).N+1)
			return nil
		})
	case "POST /login":
		if err := a.sessions.Regenerate(c); err != nil {
			return nil, err
		}
		return a.change(c, func(kept *session.Store) error {
			kept.Set("user_id", string(c.QueryArgs().Peek("user")))
			return nil
		})
	case "POST /logout":
		return page.Page{}, a.sessions.Destroy(c)
	case "POST /slow":
		return a.change(c, func(kept *session.Store) error {
			err := page.Slow(string(c.QueryArgs().Peek("file")))
			kept.Set("n", of(kept).N+1)
			return err
		})
	case "GET /list":
		return map[string]int{"sessions": a.store.Count()}, nil
	}
	return nil, nil
}

// change saves what it does to the session.
func (a application) change(c *fasthttp.RequestCtx, do func(*session.Store) error) (any, error) {
	kept, err := a.sessions.Get(c)
	if err != nil {
		return nil, err
	}
	if err := do(kept); err != nil {
		return nil, err
	}
	changed := of(kept) // Save empties the session
	return changed, a.sessions.Save(c, kept)
}

func of(kept *session.Store) page.Page {
	user, _ := kept.Get("user_id").(string)
	switch n := kept.Get("n").(type) { // a number that was stored comes back in the smallest type
	case int:
		return page.Of(user, n)
	case int64:
		return page.Of(user, int(n))
	}
	return page.Of(user, 0)
}
