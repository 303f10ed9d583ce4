// Package page has what all applications show.
package page

import (
	"encoding/json"
	"log"
	"net/http"
	"os"
	"time"
)

// Page shows a session. User is nil for an anonymous session.
type Page struct {
	User *string `json:"user"`
	N    int     `json:"n"`
}

// Of returns the page of a user, "" = anonymous.
func Of(user string, n int) Page {
	if user == "" {
		return Page{N: n}
	}
	return Page{User: &user, N: n}
}

// Write responds with a page or a list.
func Write(w http.ResponseWriter, body any) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(body) // the browser may be gone
}

// Fail responds with a store error.
func Fail(w http.ResponseWriter, err error) {
	log.Print(err)
	http.Error(w, "the sessions cannot be reached", http.StatusInternalServerError)
}

// Slow lets a test decide when a request goes on: it makes the file path.loaded and waits for the file path.
func Slow(path string) error {
	if err := os.WriteFile(path+".loaded", nil, 0o600); err != nil {
		return err
	}
	for range 2000 {
		if _, err := os.Stat(path); err == nil {
			break
		}
		time.Sleep(5 * time.Millisecond)
	}
	return nil
}
