package importer

import (
	"errors"

	goredis "github.com/redis/go-redis/v9"
)

// URL names a database of a Redis or of Hydrastore, with its credentials.
type URL struct {
	Address     string // host:port
	HasPassword bool
	// A *goredis.Options. With that type here, each importer would compile wrappers for all methods of the client.
	options any
}

// ParseURL parses redis://NAME:PASSWORD@HOST:PORT/DATABASE. Its error omits the text, which contains a password.
func ParseURL(text string) (URL, error) {
	o, err := goredis.ParseURL(text)
	if err != nil {
		return URL{}, errors.New("invalid Redis URL")
	}
	return URL{Address: o.Addr, HasPassword: o.Password != "", options: o}, nil
}

// clientOptions returns the settings for a client of each URL.
func clientOptions(urls ...URL) []*goredis.Options {
	all := make([]*goredis.Options, len(urls))
	for i, u := range urls {
		all[i] = u.options.(*goredis.Options)
	}
	return all
}
