package dynamodbtest

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hydrastore/hydrastore/internal/testutil"
)

// version of dynalite that scripts/ci-deps installs.
const version = "4.0.0"

// program serves on a free port and prints its URL. It exits when its standard input closes, so a killed test run
// leaves no process behind. It creates tables quickly and ignores ECONNRESET, which would crash dynalite when a test
// cancels a request.
const program = `
process.stdin.on('end', () => process.exit()).resume()
process.on('uncaughtException', e => { if (e.code !== 'ECONNRESET') { console.error(e); process.exit(1) } })
const s = require('dynalite')({createTableMs: 100})
s.listen(0, '127.0.0.1', () => console.log('http://127.0.0.1:' + s.address().port))
`

// Server is a running dynalite, an in-memory implementation of the DynamoDB protocol.
type Server struct {
	// Endpoint is its URL.
	Endpoint string

	tables  atomic.Int64
	process *exec.Cmd
	stdin   io.Closer // kept, so that it stays open
	output  bytes.Buffer
	exited  chan struct{} // closed when exitErr is set
	exitErr error
}

// startDynalite runs an empty server from the packages in dir.
func startDynalite(ctx context.Context, dir string) (s *Server, err error) {
	s = &Server{
		process: exec.CommandContext(context.WithoutCancel(ctx), "node", "-e", program),
		exited:  make(chan struct{}),
	}
	s.process.Dir = dir
	s.process.Stderr = &s.output
	if s.stdin, err = s.process.StdinPipe(); err != nil {
		return nil, err
	}
	out, err := s.process.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := s.process.Start(); err != nil {
		return nil, fmt.Errorf("start dynalite: %w", err)
	}
	line := make(chan string, 1)
	go func() {
		defer close(s.exited)
		text, _ := bufio.NewReader(out).ReadString('\n')
		line <- strings.TrimSpace(text)
		s.exitErr = s.process.Wait()
	}()
	select {
	case s.Endpoint = <-line:
		if strings.HasPrefix(s.Endpoint, "http://") {
			return s, nil
		}
		err = errors.New("it exited")
	case <-time.After(testutil.Timeout):
		err = errors.New("it is not serving")
	}
	return nil, fmt.Errorf("start dynalite: %w", errors.Join(err, s.stop()))
}

// stop kills the server. It returns an error if the server had already exited.
func (s *Server) stop() error {
	select {
	case <-s.exited:
		return fmt.Errorf("dynalite exited unexpectedly: %w\n%s", s.exitErr, s.output.String())
	default:
	}
	_ = s.process.Process.Kill() // it may have just exited
	<-s.exited
	return nil
}
