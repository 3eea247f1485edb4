package httpapi

import (
	"crypto/sha256"
	"crypto/subtle"
	"net/http"
	"strings"
)

// authorize refuses requests without the token, if there is one. Liveness and readiness are exempt, because probes cannot send a
// token. lagToken may be nil.
func authorize(token, lagToken func() string, next http.Handler) http.Handler {
	if token == nil {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		probe := r.URL.Path == "/livez" || r.URL.Path == "/readyz"
		autoscaler := lagToken != nil && isLagPath(r.URL) && hasToken(r, lagToken())
		if !probe && !autoscaler && !hasToken(r, token()) {
			w.Header().Set("WWW-Authenticate", "Bearer")
			write(w, http.StatusUnauthorized, Problem{"this port requires the token of --http-token-file, as Authorization: Bearer"})
			return
		}
		next.ServeHTTP(w, r)
	})
}

// hasToken compares in constant time.
func hasToken(r *http.Request, token string) bool {
	scheme, shown, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	got, want := sha256.Sum256([]byte(strings.TrimSpace(shown))), sha256.Sum256([]byte(token))
	return strings.EqualFold(scheme, "Bearer") && subtle.ConstantTimeCompare(got[:], want[:]) == 1
}
