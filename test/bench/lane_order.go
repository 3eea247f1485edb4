package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"

	"github.com/coordinatord/coordinatord/internal/dev/oracle"
)

const (
	invoiceHeader = "invoice"
	// tenantKey is outside every keyLaw.
	tenantKey = 1 << 30
)

// invoiceOf gives the header of a trial's record. An invoice has four records, a thousand apart.
func invoiceOf(index int) string { return strconv.Itoa(index/4000*1000 + index%1000) }

// laneOrder measures the orders other than by key.
func laneOrder(ctx context.Context, r *laneRig) error {
	parts := []func(context.Context, *table) error{r.tenantByHeader, r.oneKeyWithoutOrder}
	tables := make([]table, len(parts))
	err := atOnce(parts, func(i int, part func(context.Context, *table) error) error { return part(ctx, &tables[i]) })
	r.table.extend(tables...)
	return err
}

// ordered prepares a trial whose lanes, and whose oracle, follow an order.
func (r *laneRig) ordered(ctx context.Context, label string, partitions int, by string, value func(index int) *string) (*trial, error) {
	t := r.lanes(label, partitions)
	t.orders = []oracle.Order{{To: math.MaxInt64, Value: func(_ int32, index int64) *string { return value(int(index)) }}}
	return t, orderBy(ctx, t.addr, t.name, by)
}

// tenantByHeader times new groups from their start on a backlog.
func (r *laneRig) tenantByHeader(ctx context.Context, out *table) error {
	const partitions, members, records, goal = 3, 12, 12_000, 5
	// The header is per partition, so an invoice belongs to one key.
	keyOf := func(index int) int {
		invoice, _ := strconv.Atoi(invoiceOf(index))
		if invoice%5 < 2 {
			return tenantKey
		}
		return invoice
	}
	lanes, err := r.ordered(ctx, "header", partitions, "header:"+invoiceHeader, func(index int) *string { return new(invoiceOf(index)) })
	if err != nil {
		return err
	}
	sides, took := []*trial{lanes, r.control("header", partitions)}, make([]float64, 2)
	err = atOnce(sides, func(i int, t *trial) error {
		t.invoices = true
		index := inTurn(0, records)
		err := t.run(ctx, r.env, func() error {
			return errors.Join(t.fill(r.few(records), func() int { return keyOf(index()) }), t.add([]int{members, partitions}[i], drainCost))
		})
		if err == nil {
			took[i] = t.drainAfter(t.members[0].start).took
		}
		return err
	})
	if err != nil {
		return err
	}
	out.add(row{
		fmt.Sprintf("lanes, %s: one key has 40 %% of 3 partitions, 12 members by a header, s", r.library), fmt.Sprintf("%.1f", took[0]),
		fmt.Sprintf("%.1f (3 members)", took[1]), fmt.Sprintf("%.1f x as fast", took[1]/took[0]), fmt.Sprint(">= ", goal, " x"), goalIf(took[1] >= goal*took[0]),
	})
	return nil
}

// oneKeyWithoutOrder times settled groups from the arrival of a backlog.
func (r *laneRig) oneKeyWithoutOrder(ctx context.Context, out *table) error {
	const goal = 1.05
	lanes, err := r.ordered(ctx, "none", 1, "none", func(int) *string { return nil })
	if err != nil {
		return err
	}
	share := r.control("none-share", 1)
	share.share, share.client = true, franzClient
	sides, took := []*trial{lanes, share}, make([]float64, 2)
	err = atOnce(sides, func(i int, t *trial) error {
		err := t.run(ctx, r.env, func() error {
			if err := errors.Join(t.add(drainMembers, drainCost), t.settle()); err != nil {
				return err
			}
			t.write(r.few(drainRecords), func() int { return tenantKey })
			return nil
		})
		if err == nil {
			took[i] = t.drainAfter(t.records[0].sent).took
		}
		return err
	})
	if err != nil {
		return err
	}
	out.add(row{
		fmt.Sprintf("lanes, %s: one key, 16 members in no order, s", r.library), fmt.Sprintf("%.1f", took[0]), fmt.Sprintf("%.1f (share group)", took[1]),
		fmt.Sprintf("%.2f", took[0]/took[1]), fmt.Sprint("<= ", goal, " x"), goalIf(took[0] <= goal*took[1]),
	})
	return nil
}
