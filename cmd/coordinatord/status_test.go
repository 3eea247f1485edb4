package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestStatusSaysWhyANodeIsRefused(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, ok := map[string]string{
			"/readyz": `{"ready":true}`, "/v1/kafka": `{}`,
			"/v1/cluster": `{"leader_id":1,"nodes":[{"id":1},{"id":2,"refused":"node 2 runs release v0.4.0"}]}`,
		}[r.URL.Path]
		if !ok {
			w.WriteHeader(http.StatusNotFound)
			body = `{"error":"there is no ` + r.URL.Path + `"}`
		}
		fmt.Fprint(w, body)
	}))
	defer server.Close()
	r := runCommand(t, nil, "status", "--http", server.Listener.Addr().String())
	require.Equal(t, exitOK, r.code, r.stderr)
	require.Regexp(t, `\n2 +follower.*\nrefused: node 2 runs release v0.4.0\nneeds attention: not known\n  note: .*there is no /v1/attention`, r.stdout)
}
