package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hydrastore/hydrastore/session"
)

// savedLogin is the state that `login` saves for later commands, in a file that only its owner can read.
type savedLogin struct {
	User      string   `json:"user"`
	Addresses []string `json:"addresses"`
	CAFile    string   `json:"ca_file,omitempty"` // CA for https at these addresses
	Key       string   `json:"key"`
}

// savedLoginPath returns HYDRASTORE_LOGIN_FILE, or hydrastore/login.json in the user's configuration directory, or ""
// if there is no home directory.
func (p *Program) savedLoginPath() string {
	if path := p.getenv("HYDRASTORE_LOGIN_FILE"); path != "" {
		return path
	}
	dir := p.getenv("XDG_CONFIG_HOME")
	if home := p.getenv("HOME"); dir == "" && home != "" {
		dir = filepath.Join(home, ".config")
	}
	if dir == "" {
		return ""
	}
	return filepath.Join(dir, "hydrastore", "login.json")
}

// loadLogin returns the saved login. found is false if there is none.
func (p *Program) loadLogin() (saved savedLogin, found bool, err error) {
	path := p.savedLoginPath()
	if path == "" {
		return saved, false, nil
	}
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return saved, false, nil
	case err != nil:
		return saved, false, fmt.Errorf("read saved login: %w", err)
	case info.Mode().Perm()&0o077 != 0:
		return saved, false, usageErrorf(
			"others can read %s, which holds a session key: run chmod 600 %s, or log in again",
			path,
			path,
		)
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return saved, false, fmt.Errorf("read saved login: %w", err)
	}
	if err := json.Unmarshal(text, &saved); err != nil {
		return saved, false, usageErrorf("%s is corrupt: remove it and log in again", path)
	}
	return saved, true, nil
}

// saveLogin atomically replaces the login file, which is never readable by other users.
func (p *Program) saveLogin(saved savedLogin) (path string, err error) {
	path = p.savedLoginPath()
	if path == "" {
		return "", usageErrorf("no home directory to save the login in: set HYDRASTORE_LOGIN_FILE, or use --issue-key")
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return "", fmt.Errorf("save login: %w", err)
	}
	temporary, err := os.CreateTemp(filepath.Dir(path), ".login-*") // mode 0600
	if err != nil {
		return "", fmt.Errorf("save login: %w", err)
	}
	defer os.Remove(temporary.Name())
	err = writeJSON(temporary, saved)
	if err = errors.Join(err, temporary.Close()); err != nil {
		return "", fmt.Errorf("save login: %w", err)
	}
	if err := os.Rename(temporary.Name(), path); err != nil {
		return "", fmt.Errorf("save login: %w", err)
	}
	return path, nil
}

// deleteSavedLogin removes the login file if it contains key.
func (p *Program) deleteSavedLogin(key session.Key) error {
	saved, found, err := p.loadLogin()
	if err != nil || !found || saved.Key != key.Reveal() {
		return err
	}
	if err := os.Remove(p.savedLoginPath()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("delete saved login: %w", err)
	}
	return nil
}
