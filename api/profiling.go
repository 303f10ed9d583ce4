package api

import (
	"context"
	"net/http"
	"net/http/pprof"
	"strconv"
	"strings"
)

const profilingPrefix = "/debug/pprof/"

// withProfiling serves the runtime's profiles in front of next. It is for the operator socket only.
//
// Operators share profiles, so the two outputs that contain data are not served: the command line, and the stack dump
// of debug=2, which prints function arguments. All others have only stacks, counts and times.
func (s *Server) withProfiling(next http.Handler) http.Handler {
	profiles := http.NewServeMux()
	profiles.HandleFunc(profilingPrefix, pprof.Index)
	profiles.HandleFunc(profilingPrefix+"profile", pprof.Profile)
	profiles.HandleFunc(profilingPrefix+"trace", pprof.Trace)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasPrefix(r.URL.Path, profilingPrefix) {
			next.ServeHTTP(w, r)
			return
		}
		if debug, _ := strconv.Atoi(r.FormValue("debug")); debug > 1 { // parsed as pprof does
			http.Error(w, "debug=2 may reveal secrets; use debug=1", http.StatusForbidden)
			return
		}
		// A running profile must not delay shutdown.
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		defer context.AfterFunc(s.stopping, cancel)()
		profiles.ServeHTTP(w, r.WithContext(ctx))
	})
}
