package kafka

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestRedirectsSpreadOnceAndExpire(t *testing.T) {
	here, there, now := newRedirects(), newRedirects(), time.Now()
	here.Add("jobs", now)
	there.Learn(<-here.Added(), now)
	for _, r := range []*Redirects{here, there} {
		require.Empty(t, r.Added())
		require.True(t, r.Has("jobs", now.Add(redirectTime-1)))
		require.False(t, r.Has("jobs", now.Add(redirectTime)))
		require.False(t, r.Has("billing", now))
	}
}

func TestRedirectsAreBounded(t *testing.T) {
	r, now := newRedirects(), time.Now()
	for i := range maxRedirects + 2 {
		r.Add(strconv.Itoa(i), now)
	}
	require.LessOrEqual(t, len(r.until), maxRedirects)
	require.True(t, r.Has(strconv.Itoa(maxRedirects+1), now))
	r.Add("jobs", now.Add(2*redirectTime))
	require.Len(t, r.until, 1)
}
