//go:build plant

package plant

import (
	"cmp"
	"os"
)

// chosen is the name of a fault, if the linker has set one.
var chosen string

// planted is the name of the fault to plant.
var planted = cmp.Or(chosen, os.Getenv("PLANTED_FAULT"))

// The switches are described in off.go.
var (
	CoarseLaterGrant   = named("coarse_later_grant")
	DelayedOmission    = named("delayed_omission")
	DroppedStep        = named("dropped_step")
	LostRelease        = named("lost_release")
	MergeHigher        = named("merge_higher")
	RaiseWithoutLease  = named("raise_without_lease")
	ReleaseAfterReturn = named("release_after_return")
	ResurrectedLease   = named("resurrected_lease")
	StartAboveFrontier = named("start_above_frontier")

	DeposedMarker = named("deposed_marker")
	EndTxnTrusted = named("end_txn_trusted")
	EndTxnUnheld  = named("end_txn_unheld")
	StartIgnored  = named("start_ignored")
	PlainUndone   = named("plain_undone")
	StagedLost    = named("staged_lost")

	ChildBeforeParent  = named("child_before_parent")
	ChallengeAtCommit  = named("challenge_at_commit")
	ChallengeForgotten = named("challenge_forgotten")
	ChallengeStored    = named("challenge_stored")
	LateLaneCommit     = named("late_lane_commit")
	FallBackPastCommit = named("fall_back_past_commit")
	NoWitness          = named("no_witness")
	TrialLeaks         = named("trial_leaks")
	BacklogIgnored     = named("backlog_ignored")
	MergeAboveLowest   = named("merge_above_lowest")
	NumberReused       = named("number_reused")

	LostMarkTrusted = named("lost_mark_trusted")
	UnfencedCommit  = named("unfenced_commit")
	UnfencedFetch   = named("unfenced_fetch")

	MergePassesPark  = named("merge_passes_park")
	ParkForgotten    = named("park_forgotten")
	ParkedInInterim  = named("parked_in_interim")
	ParkedLossUnseen = named("parked_loss_unseen")
	SkipsBacklog     = named("skips_backlog")

	FoldBelowStart  = named("fold_below_start")
	ResetPassesPark = named("reset_passes_park")

	GrowthUnseen = named("growth_unseen")
	NullReleases = named("null_releases")
	StrictEpoch  = named("strict_epoch")

	ColdMove           = named("cold_move")
	EndlessWarmup      = named("endless_warmup")
	FormerOwnerCommit  = named("former_owner_commit")
	LostAssignment     = named("lost_assignment")
	OrphansUnlisted    = named("orphans_unlisted")
	StaleStatus        = named("stale_status")
	TaskInProcessTwice = named("task_in_process_twice")
	UnrevokedTask      = named("unrevoked_task")

	ForgottenEmptyRange = named("forgotten_stretch")
	Renumbered          = named("renumbered")
	StaleEnd            = named("stale_end")
	StaleEpoch          = named("stale_epoch")

	StaleFilter = named("stale_filter")

	FetchMissingGroup   = named("fetch_missing_group")
	FollowerRejoin      = named("follower_rejoin")
	HeartbeatCompleting = named("hb_completing")
	JoinV3              = named("join_v3_79")
	LeaveMemberCode     = named("leave_member_code")
	NoRejoinHint        = named("no_rejoin_hint")
	ShortAssignment     = named("short_assignment")

	VisitorReturns      = named("visitor_returns")
	StrangerIgnored     = named("stranger_ignored")
	OffsetsUncopied     = named("offsets_uncopied")
	ReturnInTransaction = named("return_in_transaction")
	ReturnUnrevoked     = named("return_unrevoked")
	ReturnUnwritten     = named("return_unwritten")
	StartBeforeGuard    = named("start_before_guard")
	StartUnpinned       = named("start_unpinned")
	TakeoverUnrevoked   = named("takeover_unrevoked")

	EarlyAck    = named("early_ack")
	NoSync      = named("nosync")
	Unconfirmed = named("unconfirmed")
	WipedVotes  = named("wiped")
)

// Faults of the fence around scaled applications.
var (
	BlindServes       = named("blind_serves")
	DrainingServes    = named("draining_serves")
	PositionUnchecked = named("position_unchecked")
	PurgeUncapped     = named("purge_uncapped")
	WitnessIgnored    = named("witness_ignored")
)

var known bool

func named(name string) bool {
	known = known || name == planted
	return name == planted
}

// A misspelt name must not pass for a fault that no test finds.
func init() {
	if !known {
		panic(`plant: no fault is named "` + planted + `"`)
	}
}
