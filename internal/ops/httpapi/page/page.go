// Package page holds the web page that --http serves at "/". The files are static and contain no data: the scripts read the JSON API from
// the browser. They are served as written, without a build step; test/interop/page checks their types and runs them in Chromium.
package page

import (
	"embed"
	"net/http"
	"path"
	"strconv"
)

//go:embed static/*.html static/*.css static/*.js static/*.svg
var files embed.FS

// policy confines the page to its own files and API. With Trusted Types required and no policy allowed, the browser refuses to parse any
// string as markup, so a name chosen by a client cannot become an element.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

// contentTypes replaces package mime, whose results depend on the host's configuration. Browsers refuse a module of the wrong type.
var contentTypes = map[string]string{
	".html": "text/html; charset=utf-8",
	".css":  "text/css; charset=utf-8",
	".js":   "text/javascript; charset=utf-8",
	".svg":  "image/svg+xml",
}

// File returns the handler of the file at a URL path, "/" or "/static/NAME". It returns nil if the page has no such file.
func File(urlPath string) http.Handler {
	dir, name := path.Split(urlPath)
	if urlPath == "/" {
		name = "index.html"
	} else if dir != "/static/" || name == "index.html" { // whose relative links work only from "/"
		return nil
	}
	body, err := files.ReadFile("static/" + name)
	if err != nil {
		return nil
	}
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		h := w.Header()
		h.Set("Content-Type", contentTypes[path.Ext(name)])
		h.Set("Content-Length", strconv.Itoa(len(body)))
		h.Set("Content-Security-Policy", policy)
		_, _ = w.Write(body) // fails only if the client has gone
	})
}
