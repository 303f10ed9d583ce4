// Package tlsreload reloads TLS certificates when their files are renewed, without a restart.
package tlsreload

import (
	"crypto/tls"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/hydrastore/hydrastore/internal/tlslimit"
)

// retryInterval is how soon unusable files are read again although they look unchanged: neither a change of owner nor
// a copy that preserves the modification time is detected.
const retryInterval = 5 * time.Second

// maxCheckWait bounds the delay of handshakes if the files are on a hung volume.
const maxCheckWait = time.Second

// Reloader caches a value that is loaded from files. It is safe for concurrent use.
type Reloader[T any] struct {
	files []string
	load  func() (T, error)
	log   *slog.Logger

	// Only the running check uses these.
	versions []fileVersion // at the last attempt
	failedAt time.Time     // time of the last reload if it failed; zero if it succeeded

	mu      sync.Mutex
	value   T               // from the last successful attempt
	checked <-chan struct{} // closed when the running check ends or exceeds maxCheckWait; nil = none is running
}

type fileVersion struct {
	modified time.Time
	size     int64
}

// New calls load, which reads the given files, and returns its error.
func New[T any](files []string, load func() (T, error), log *slog.Logger) (*Reloader[T], error) {
	r := &Reloader[T]{files: files, load: load, log: log}
	r.versions = r.statFiles()
	var err error
	r.value, err = load()
	return r, err
}

// Current returns the value, after reloading it if a file has changed. If the reload fails, for example because only
// one of the files has been replaced so far, it logs that once and returns the previous value. It also does so
// once an access to the files has taken a second.
func (r *Reloader[T]) Current() T {
	<-r.startOrJoinCheck()
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.value
}

// startOrJoinCheck accesses the files on a goroutine of its own, because that cannot be canceled.
func (r *Reloader[T]) startOrJoinCheck() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.checked != nil {
		return r.checked
	}
	checked := make(chan struct{})
	r.checked = checked
	timeout := time.AfterFunc(maxCheckWait, func() {
		r.log.Warn("reading the certificate files takes too long, so the previous certificate stays in use; "+
			"check their volume", "files", r.files)
		close(checked)
	})
	go func() {
		r.reloadIfChanged()
		r.mu.Lock()
		defer r.mu.Unlock()
		r.checked = nil
		if timeout.Stop() {
			close(checked)
		}
	}()
	return checked
}

func (r *Reloader[T]) reloadIfChanged() {
	versions := r.statFiles()
	changed := !slices.Equal(versions, r.versions)
	if !changed && (r.failedAt.IsZero() || time.Since(r.failedAt) < retryInterval) {
		return
	}
	r.versions = versions
	value, err := r.load()
	if err != nil {
		r.failedAt = time.Now()
		if changed {
			r.log.Warn("cannot load the changed certificate files, so the previous certificate stays in use", "error", err)
		}
		return
	}
	r.failedAt = time.Time{}
	r.log.Info("certificate files reloaded", "files", r.files)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.value = value
}

func (r *Reloader[T]) statFiles() []fileVersion {
	versions := make([]fileVersion, len(r.files))
	for i, name := range r.files {
		if info, err := os.Stat(name); err == nil {
			versions[i] = fileVersion{info.ModTime(), info.Size()}
		}
	}
	return versions
}

// ServerConfig returns a server configuration that presents the current certificate of two PEM files to each new
// connection, within the limits of package tlslimit. protocols are offered by ALPN.
func ServerConfig(certFile, keyFile string, log *slog.Logger, protocols ...string) (*tls.Config, error) {
	r, err := New([]string{certFile, keyFile}, func() (*tls.Certificate, error) {
		pair, err := tls.LoadX509KeyPair(certFile, keyFile)
		if err != nil {
			return nil, fmt.Errorf("load the certificate %s and its key %s: %w", certFile, keyFile, err)
		}
		return &pair, nil
	}, log)
	if err != nil {
		return nil, err
	}
	return &tls.Config{
		MinVersion: tls.VersionTLS12, NextProtos: protocols, CurvePreferences: tlslimit.KeyExchanges(),
		GetConfigForClient: tlslimit.LimitServerName,
		GetCertificate: func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
			return tlslimit.LimitSigning(r.Current(), hello), nil
		},
	}, nil
}
