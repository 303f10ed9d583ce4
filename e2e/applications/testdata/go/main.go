// Command shop runs one small web application, whose sessions are in Redis: shop -library scs. The subdirectories have one
// application for each session library.
package main

import (
	"flag"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"strconv"
	"time"

	"github.com/valyala/fasthttp"

	fasthttpsession "shop/fasthttp"
	"shop/fiber"
	"shop/gin"
	"shop/gorilla"
	"shop/hash"
	"shop/oauth2proxy"
	"shop/scs"
)

// servers has the application of each library.
var servers = map[string]maker[server]{
	"scs":         web(scs.Redigo),
	"scs-goredis": web(scs.GoRedis),
	"gorilla":     web(gorilla.New),
	"gin":         web(gin.New),
	"fasthttp":    fast(fasthttpsession.New),
	"fiber":       fast(fiber.New),
	"hash":        web(hash.New),
	"oauth2proxy": web(oauth2proxy.New),
}

// maker makes an application. store is the URL of the Redis server. A session ends when it is not used for idle.
type maker[T any] func(store string, idle time.Duration) (T, error)

type server interface{ Serve(net.Listener) error }

func web(application maker[http.Handler]) maker[server] {
	return func(store string, idle time.Duration) (server, error) {
		handler, err := application(store, idle)
		return &http.Server{Handler: handler, ReadHeaderTimeout: time.Minute}, err
	}
}

func fast(application maker[fasthttp.RequestHandler]) maker[server] {
	return func(store string, idle time.Duration) (server, error) {
		handler, err := application(store, idle)
		return &fasthttp.Server{Handler: handler}, err
	}
}

func main() {
	library := flag.String("library", "scs", "which `library` keeps the sessions")
	flag.Parse()
	if err := run(*library); err != nil {
		log.Fatal(err)
	}
}

func run(library string) error {
	seconds := 1800
	if text := os.Getenv("SESSION_SECONDS"); text != "" {
		var err error
		if seconds, err = strconv.Atoi(text); err != nil {
			return fmt.Errorf("SESSION_SECONDS: %w", err)
		}
	}
	application, ok := servers[library]
	if !ok {
		return fmt.Errorf("no application has the library %q", library)
	}
	s, err := application(os.Getenv("REDIS_URL"), time.Duration(seconds)*time.Second)
	if err != nil {
		return err
	}
	listener, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", os.Getenv("PORT")))
	if err != nil {
		return err
	}
	fmt.Println("ready")
	return s.Serve(listener)
}
