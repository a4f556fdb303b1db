//! The tests that only `cargo verify --long` runs. Each entry is a test's name, or a part that only this name has.
//!
//! These are the tests that take over a minute, and others that use much processor time. A test that the page of guarantees names always
//! runs.

/// Of the suite `e2e`.
pub(crate) const END_TO_END: &[&str] = &[
    "backup::a_file_that_no_node_has_is_taken_from_an_earlier_backup_or_else_left_out",
    "balancer::commands::a_package_is_pushed_and_pulled_although_a_node_is_cut_off",
    "cli::dev::a_cut_during_the_tour_is_refused_and_the_demo_goes_on",
    "cli::dev::a_program_reads_the_show_line_by_line",
    "cli::dev::a_terminal_cuts_one_region_off_at_a_time_and_heals_it",
    "cli::dev_run::faults::a_cut_lasts_until_the_heal_whatever_happens_to_its_node",
    "cli::dev_run::faults::orders_work_concurrently_and_while_the_test_keeps_writing",
    "cli::undelete::the_most_refs_and_the_longest_urls_come_back",
    "damage::files_that_are_damaged_or_missing_everywhere_are_pushed_again",
    "engine_damage::a_damaged_leader_reports_it",
    "forges::gitea::a_stacked_pull_request_is_found_with_its_parent",
    "forges::gitea::each_pull_request_has_one_true_comment",
    "forges::gitea::the_diff_of_a_rollback_that_names_nothing_is_fetched_from_the_server",
    "forming::churn::a_dead_voter_is_replaced_in_its_region",
    "forming::churn::the_files_of_packages_survive_when_most_nodes_leave_together",
    "forming::churn::voters_can_be_replaced_one_right_after_another",
    "forming::init::a_call_that_a_crash_interrupts_can_be_repeated",
    "forming::init::a_lost_volume_fails_only_the_startup_probe_of_its_own_node",
    "partition::degraded::a_leader_whose_disk_hangs_is_replaced_although_the_other_disks_are_slow",
    "partition::degraded::with_one_voter_down_and_syncs_of_three_seconds_the_ledger_commits",
    "partition::only_projections::a_node_with_only_projections_keeps_its_seat",
    "partition::packages::a_package_outlives_the_node_that_took_it",
    "partition::phases::a_node_recovers_from_a_kill_in_any_phase",
    "partition::phases::a_node_recovers_from_a_pause_in_any_phase",
    "partition::regions::the_startup_probe_waits_for_the_ledger_unless_the_node_is_cut_off",
    "partition::sizes::packages_of_any_size_are_pulled_at_each_other_node",
    "partition::slips::without_a_quorum_no_voter_leaves_or_is_forgotten",
    "partition::uploads::an_upload_goes_on_at_any_node",
    "process::a_blocked_log_pipe_delays_neither_requests_nor_shutdown",
    "replicas::members_join_the_parts_that_they_have_and_get_only_the_rest",
    "replicas::small_files_travel_in_batches_and_survive_the_node_that_took_them",
    "shortages::redb_recovers_from_a_full_disk",
    "shortages::redb_recovers_from_failed_syncs",
    "shortages::sled_recovers_from_a_full_disk",
    "shortages::sled_recovers_from_failed_syncs",
    "slow_readers::responses_that_are_not_read_are_counted_over_https_too",
    "uploads::a_push_goes_on_within_a_large_file",
    "validation::kills::a_leader_that_is_killed_at_any_step_costs_no_build",
    "whereabouts::backlog::a_report_that_the_ledger_refuses_later_shows_in_the_status",
    "whereabouts::projects::ten_changes_among_10000_projects",
    "whereabouts::specs::a_spec_has_a_doubt_while_the_writes_of_a_member_are_missing",
];

/// Of the suite `simulator`.
pub(crate) const SIMULATOR: &[&str] = &[
    "regressions::regression_scenarios_pass",
    "scale::packages_and_validation_add_traffic_between_regions",
    "seeds::after_a_partition_all_nodes_agree_on_where_each_change_is",
    "seeds::conflicts_are_recorded_and_reported_once_the_last_member_is_upgraded",
    "seeds::the_same_seed_gives_an_identical_run_with_validation_queues",
];

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::root;

    #[test]
    fn no_test_of_a_guarantee_is_left_to_the_long_run() {
        let page = fs::read_to_string(root().join("docs/guarantees.md")).unwrap();
        for path in END_TO_END.iter().chain(SIMULATOR) {
            let (_, name) = path.rsplit_once("::").unwrap();
            assert!(!page.contains(&format!("[`{name}")), "{path} is the test of a guarantee");
        }
    }
}
