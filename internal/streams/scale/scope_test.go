package scale

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	someProcess = "-0f8fad5b-d9cb-469f-a165-70867728950e"
	someThread  = "-StreamThread-1-consumer"
)

func TestTheApplicationOfAClient(t *testing.T) {
	apps := Apps{{Name: "shop"}, {Name: "shop-eu", ClientIDs: []string{"till"}}}
	for id, want := range map[string]*App{
		"shop" + someProcess + someThread:       apps[0],
		"shop-eu" + someProcess + "-admin":      apps[1],
		"till-7" + someThread:                   apps[1],
		"till" + someProcess + someThread:       apps[1],
		"till-7-StreamThread-1-producer":        nil,
		"shop" + someThread:                     nil,
		"shop-us" + someProcess + someThread:    nil,
		"shop-x" + someProcess[2:] + someThread: nil,
	} {
		require.Same(t, want, apps.OfClient(id), id)
		for _, a := range apps {
			require.Equal(t, a == want, a.InScope(id), id)
		}
	}
}

func TestAPrefixSparesTheDefaultIDsOfOtherApplications(t *testing.T) {
	app := &App{Name: "billing", ClientIDs: []string{"shop", "till-"}, SparesDefaults: true}
	for id, want := range map[string]bool{
		"shop": true, "shop-7": true, "till" + someProcess: true, "billing" + someProcess: true,
		"shop" + someProcess: false, "shop-audit" + someProcess: false, "till-eu" + someProcess: false,
	} {
		require.Equal(t, want, Apps{app}.OfClient(id+someThread) != nil, id)
	}
	require.False(t, app.overlaps(&App{Name: "shop-audit"}))
	require.True(t, app.overlaps(&App{Name: "till"}))
}

func BenchmarkOfClient(b *testing.B) {
	var apps Apps
	for n := range 1000 {
		apps = append(apps, &App{Name: fmt.Sprintf("app%03d", n)})
	}
	for _, name := range []string{"app500", "unscaled"} {
		b.Run(name, func(b *testing.B) {
			id := name + someProcess + someThread
			for b.Loop() {
				apps.OfClient(id)
			}
		})
	}
}
