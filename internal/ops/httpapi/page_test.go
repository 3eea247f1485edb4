package httpapi

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
)

func TestThePageIsOpenAndTheDataIsNot(t *testing.T) {
	h := Handler(&fakeSource{}, Options{Loopback: true, Token: func() string { return "secret" }}, zap.NewNop())
	for target, contentType := range map[string]string{
		"/": "text/html", "/static/main.js": "text/javascript", "/static/page.css": "text/css", "/static/icon.svg": "image/svg+xml",
	} {
		w := do(h, "GET", target, "Sec-Fetch-Site", "cross-site") // a link on a dashboard
		require.Equal(t, 200, w.Code, target)
		require.Contains(t, w.Header().Get("Content-Type"), contentType)
		require.Contains(t, w.Header().Get("Content-Security-Policy"), "default-src 'none'")
		require.NotContains(t, w.Header().Get("Content-Security-Policy"), "unsafe")
		require.Equal(t, 405, do(h, "POST", target).Code, target)
		require.Equal(t, 403, do(h, "GET", target, "Host", "other.example").Code, target)
	}
	for _, target := range []string{"/v1/groups", "/static/", "/static/..", "/static/../v1/groups", "/static/index.html", "/static/types.d.ts"} {
		require.Equal(t, 401, do(h, "GET", target).Code, target)
	}
	require.Equal(t, 403, do(h, "GET", "/v1/groups", "Authorization", "Bearer secret", "Sec-Fetch-Site", "cross-site").Code)
}

func TestAGroupCanBeNamedInTheQuery(t *testing.T) {
	h := Handler(&fakeSource{}, Options{}, zap.NewNop())
	for target, want := range map[string]string{
		"/v1/groups/-":                           `"group":"-"`,
		"/v1/groups/-?group=..":                  `"group":".."`,
		"/v1/groups/g?group=h":                   `"group":"g"`,
		"/v1/groups/-/key?group=&topic=t&key=k":  `"group":""`,
		"/v1/groups/g/key?group=h&topic=t&key=k": "the path names another group",
	} {
		require.Contains(t, do(h, "GET", target).Body.String(), want, target)
	}
}
