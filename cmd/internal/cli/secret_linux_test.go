package cli_test

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"github.com/hydrastore/hydrastore/cmd/internal/cli"
)

// `login --issue-key 2>FILE` writes only the key to the file, even if the password is typed at the prompt.
func TestLogin_PromptBypassesStderr(t *testing.T) {
	t.Parallel()
	x := newTerminal(t)
	screen, keyboard := openTerminal(t)
	read, shown := make(chan string, 1), make(chan string, 1)
	go func() {
		text := make([]byte, 1024)
		n, _ := screen.Read(text)
		read <- string(text[:n])
	}()
	go func() {
		select {
		case text := <-read:
			shown <- text
		case <-time.After(5 * time.Second):
			shown <- ""
		}
		time.Sleep(100 * time.Millisecond) // disabling echo discards earlier input
		fmt.Fprintln(screen, password)
	}()
	var out, errs strings.Builder
	program := cli.Program{
		Args: strings.Fields("login ada --issue-key"), Environ: x.environ, Stdin: keyboard, Stdout: &out, Stderr: &errs,
	}
	if code := program.Run(t.Context()); code != cli.ExitOK {
		t.Fatalf("got exit code %d, want 0\n%s", code, errs.String())
	}
	if got := <-shown; got != "Password for ada: " {
		t.Errorf("the terminal shows %q", got)
	}
	if !regexp.MustCompile(`^\S+\n$`).MatchString(errs.String()) {
		t.Errorf("standard error has %q, want a key alone", errs.String())
	}
}

// openTerminal opens a pseudo-terminal and returns the user's side and the program's side.
func openTerminal(t *testing.T) (user, program *os.File) {
	t.Helper()
	user, err := os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Skipf("no terminals here: %v", err)
	}
	t.Cleanup(func() { user.Close() })
	var locked, number int32
	for request, value := range map[uintptr]*int32{syscall.TIOCSPTLCK: &locked, syscall.TIOCGPTN: &number} {
		_, _, code := syscall.Syscall(syscall.SYS_IOCTL, user.Fd(), request, uintptr(unsafe.Pointer(value)))
		if code != 0 {
			t.Fatal(code)
		}
	}
	program, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { program.Close() })
	return user, program
}
