package soak

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/coordinatord/coordinatord/internal/dev/oracle"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// The values of --order-by. The feed chooses partitions itself, so a group always needs one.
const (
	byKey     = "key"
	byInvoice = "header:invoice"
	noOrder   = "none"
)

// invoiceOf gives several keys one value of the header, and some none. So the order by the header includes that by key.
func invoiceOf(key string) string {
	n, _ := strconv.Atoi(key[strings.LastIndexByte(key, '-')+1:])
	if n%8 == 0 {
		return ""
	}
	return fmt.Sprint(n % 8)
}

func headersOf(key string) []kgo.RecordHeader {
	if invoiceOf(key) == "" {
		return nil
	}
	return []kgo.RecordHeader{{Key: "invoice", Value: []byte(invoiceOf(key))}}
}

// An orderSpan is the time from the command that asks for an order until the next order is seen to be in force.
type orderSpan struct {
	oracle.Span
	by string
}

func (g *group) enableCommand() []string {
	return []string{"lanes", "enable", g.name, "--order-by=" + g.order}
}

func (g *group) drawOrder() {
	others := slices.DeleteFunc([]string{byKey, byInvoice, noOrder}, func(by string) bool { return by == g.order })
	g.changeOrder(others[g.random.IntN(len(others))])
}

// changeOrder needs a group with lanes and without a park.
func (g *group) changeOrder(by string) {
	g.order = by
	if *control {
		return
	}
	g.history.beginOrder(by)
	g.command(g.enableCommand()...)
	g.awaitAfterReplay("the order is "+by, func(a *lab.Attempt) { require.Equal(a, by, g.describe(a).Lanes.Order) })
	g.history.endFormerOrder()
}

func (h *history) beginOrder(by string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.orders == nil {
		h.orders = []orderSpan{{oracle.Span{To: open}, byKey}}
	}
	h.orders = append(h.orders, orderSpan{oracle.Span{From: testbed.Now(), To: open}, by})
}

func (h *history) endFormerOrder() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.orders[len(h.orders)-2].To = testbed.Now()
}

// ordersFor returns the orders of the records with these keys; nil if the group has always had that by key. The caller holds mu.
func (h *history) ordersFor(keys []*string) (orders []oracle.Order) {
	for _, o := range h.orders {
		orders = append(orders, oracle.Order{Span: o.Span, Value: func(_ int32, index int64) *string {
			switch key := keys[index]; o.by {
			case byKey:
				return key
			case byInvoice:
				return new(fmt.Sprint(partitionOf(*key), invoiceOf(*key)))
			}
			return nil
		}})
	}
	return orders
}
