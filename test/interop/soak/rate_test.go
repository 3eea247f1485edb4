package soak

import (
	"fmt"
	"time"
)

// limitRate limits a group with lanes for a while, in which a pod comes or goes. The rate is below that of one handler, so it binds in each
// backlog. The limit ends with the step, since the patience of the others counts on the handlers' speed.
func (g *group) limitRate() {
	g.command("lanes", "enable", g.name, fmt.Sprint("--max-rate=", 5+g.random.IntN(30)))
	time.Sleep(seconds(g.random, 2, 15))
	g.resize(1 + g.random.IntN(g.maxPods()))
	time.Sleep(seconds(g.random, 2, 15))
	g.command("lanes", "enable", g.name, "--max-rate=0")
}
