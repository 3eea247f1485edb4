package main

import (
	"context"
	"fmt"
)

// security measures what rights to groups, logins and TLS cost.
func security(ctx context.Context, e *env) error {
	if err := rights(ctx, e); err != nil {
		return err
	}
	if err := logins(ctx, e); err != nil {
		return err
	}
	return encryption(ctx, e)
}

// encryption compares TLS towards clients with that of Kafka's own listener.
func encryption(ctx context.Context, e *env) error {
	files, err := e.authority.Issue("daemon")
	if err != nil {
		return err
	}
	d, err := e.daemon(ctx, "--tls-cert", files.Cert, "--tls-key", files.Key)
	if err != nil {
		return err
	}
	defer d.Kill()
	trusting := []string{"security.protocol=SSL", "ssl.truststore.type=PEM", "ssl.truststore.location=" + e.authority.File}
	const size = 1000
	records := 500_000
	if e.quick {
		records = 20_000
	}
	for _, topic := range []string{"encrypted", "encrypted-read"} {
		if err := e.topic(ctx, topic, 6); err != nil {
			return err
		}
	}
	if _, err := producerPerf(ctx, e.kafka, "encrypted-read", records, size); err != nil {
		return err
	}
	for _, m := range []struct {
		what string
		goal float64
		rate func(addr string) (float64, error)
	}{
		{"produce", 0.9, func(addr string) (float64, error) {
			return producerPerf(ctx, addr, "encrypted", records, size, trusting...)
		}},
		{"consume", 0.7, func(addr string) (float64, error) {
			return consumerPerf(ctx, addr, "encrypted-read", records, trusting...)
		}},
	} {
		var direct, ours spread
		for round := range e.rounds(5) + 1 {
			rates := map[string]float64{}
			for _, addr := range turns([]string{e.cluster.Encrypted(), d.Bootstrap}, round) {
				if rates[addr], err = m.rate(addr); err != nil {
					return err
				}
			}
			e.say("%s over TLS: direct %.0f, through %.0f records/s", m.what, rates[e.cluster.Encrypted()], rates[d.Bootstrap])
			if round > 0 {
				direct, ours = append(direct, rates[e.cluster.Encrypted()]), append(ours, rates[d.Bootstrap])
			}
		}
		ratio := ours.over(direct)
		e.table.add(row{fmt.Sprintf("%s 1 kB over TLS, records/s", m.what), fmt.Sprintf("%.0f", ours.median()), fmt.Sprintf("%.0f", direct.median()), ratio.String(), fmt.Sprintf(">= %.2f x", m.goal), verdictIf(ratio.median() >= m.goal)})
	}
	return nil
}
