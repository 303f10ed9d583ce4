package cli

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"

	"github.com/hydrastore/hydrastore/session"
)

// secretSource lists the sources of a password in order of precedence: flag, file ("-" = standard input), environment,
// prompt. Only the flag exposes it in process lists.
type secretSource struct {
	flag    string
	file    string
	option  string // name of the file flag; "" = --password-file
	env     string // variable name
	prompt  string
	confirm bool // prompt twice, for new passwords
}

// readSecret returns the secret, or a usageError that lists the ways to supply it.
func (p *Program) readSecret(s secretSource) (string, error) {
	switch {
	case s.flag != "" && s.file != "":
		return "", usageErrorf("use a password or a password file, not both")
	case s.flag != "":
		return s.flag, nil
	case s.file != "":
		return p.secretFromFile(s.file)
	}
	if value := p.getenv(s.env); s.env != "" && value != "" {
		return value, nil
	}
	terminal, ok := p.stdinTerminal()
	if !ok {
		text := "a password is required: use " + cmp.Or(s.option, "--password-file") + " FILE (- reads standard input)"
		if s.env != "" {
			text += " or the variable " + s.env
		}
		return "", &usageError{text: text}
	}
	first, err := p.promptPassword(terminal, s.prompt+": ")
	if err != nil || !s.confirm {
		return first, err
	}
	second, err := p.promptPassword(terminal, s.prompt+", again: ")
	if err == nil && first != second {
		return "", usageErrorf("the passwords do not match")
	}
	return first, err
}

// promptPassword writes the prompt to the terminal itself and reads without echo, so that standard output and standard
// error can be redirected. With --issue-key, standard error must contain only the key.
func (p *Program) promptPassword(terminal *os.File, prompt string) (string, error) {
	var screen io.Writer = terminal
	if _, err := io.WriteString(screen, prompt); err != nil { // opened read-only
		screen = p.Stderr
		fmt.Fprint(screen, prompt)
	}
	password, err := term.ReadPassword(int(terminal.Fd()))
	fmt.Fprintln(screen)
	if err != nil {
		return "", fmt.Errorf("read password: %w", err)
	}
	return string(password), nil
}

// secretFromFile reads the first line.
func (p *Program) secretFromFile(path string) (string, error) {
	in := p.Stdin
	if path != "-" {
		f, err := os.Open(path)
		if err != nil {
			return "", usageErrorf("the password file %s cannot be read: %v", path, errors.Unwrap(err))
		}
		defer f.Close()
		in = f
	}
	line, err := bufio.NewReader(io.LimitReader(in, session.MaxPasswordBytes+2)).ReadString('\n')
	if err != nil && !errors.Is(err, io.EOF) {
		return "", fmt.Errorf("read password from %s: %w", path, err)
	}
	line = strings.TrimRight(line, "\r\n")
	if line == "" {
		return "", usageErrorf("there is no password in the first line of %s", path)
	}
	return line, nil
}
