package webhook

import "net/http"

// SetTransport replaces the network. It must precede Run.
func (s *Sender) SetTransport(t http.RoundTripper) { s.http.Transport = t }
