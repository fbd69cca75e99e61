namespace Grid.Resp.Commands;

/// <summary>
/// The fields of Redis' administrative replies that describe a mechanism that Grid doesn't have or doesn't measure. Clients and tools read
/// fields by name and fail if one is missing, so each has the value of a server that has never used the mechanism.
/// </summary>
/// <remarks><c>aof_last_write_status</c> is left out, because a fixed value would hide a failing disk from monitoring.</remarks>
internal static class FixedFields
{
    public static (string Name, object Value)[] Server { get; } = Parse("""
        redis_git_sha1:00000000 redis_git_dirty redis_build_id monotonic_clock:Stopwatch multiplexing_api:dotnet atomicvar_api:dotnet
        gcc_version:0.0.0 process_supervised:no hz:10 configured_hz:10 lru_clock executable: config_file: io_threads_active
        """);

    public static (string Name, object Value)[] Clients { get; } = Parse("""
        cluster_connections client_recent_max_input_buffer client_recent_max_output_buffer clients_in_timeout_table
        """);

    public static (string Name, object Value)[] Memory { get; } = Parse("""
        used_memory_startup allocator_allocated allocator_active allocator_resident used_memory_lua used_memory_lua_human:0B
        used_memory_vm_eval used_memory_scripts_eval number_of_functions number_of_libraries used_memory_vm_functions used_memory_vm_total
        used_memory_vm_total_human:0B used_memory_functions used_memory_scripts used_memory_scripts_human:0B allocator_frag_ratio:1.00
        allocator_frag_bytes allocator_rss_ratio:1.00 allocator_rss_bytes rss_overhead_ratio:1.00 rss_overhead_bytes
        mem_not_counted_for_evict mem_replication_backlog mem_total_replication_buffers mem_clients_slaves mem_cluster_links mem_aof_buffer
        mem_allocator:grid active_defrag_running lazyfree_pending_objects lazyfreed_objects
        """);

    public static (string Name, object Value)[] Persistence { get; } = Parse("""
        loading async_loading current_cow_peak current_cow_size current_cow_size_age current_fork_perc:0.00 current_save_keys_processed
        current_save_keys_total rdb_changes_since_last_save rdb_bgsave_in_progress rdb_last_bgsave_status:ok rdb_last_bgsave_time_sec:-1
        rdb_current_bgsave_time_sec:-1 rdb_saves rdb_last_cow_size rdb_last_load_keys_expired rdb_last_load_keys_loaded
        aof_rewrite_in_progress aof_rewrite_scheduled aof_last_rewrite_time_sec:-1 aof_current_rewrite_time_sec:-1
        aof_last_bgrewrite_status:ok aof_rewrites aof_rewrites_consecutive_failures aof_last_cow_size module_fork_in_progress
        module_fork_last_cow_size
        """);

    public static (string Name, object Value)[] Stats { get; } = Parse("""
        total_net_repl_input_bytes total_net_repl_output_bytes instantaneous_input_repl_kbps:0.00 instantaneous_output_repl_kbps:0.00
        sync_full sync_partial_ok sync_partial_err expired_stale_perc:0.00 expired_time_cap_reached_count expire_cycle_cpu_milliseconds
        evicted_clients total_eviction_exceeded_time current_eviction_exceeded_time latest_fork_usec total_forks migrate_cached_sockets
        slave_expires_tracked_keys active_defrag_hits active_defrag_misses active_defrag_key_hits active_defrag_key_misses
        total_active_defrag_time current_active_defrag_time tracking_total_keys tracking_total_items tracking_total_prefixes
        unexpected_error_replies dump_payload_sanitizations total_reads_processed total_writes_processed io_threaded_reads_processed
        io_threaded_writes_processed reply_buffer_shrinks reply_buffer_expands
        """);

    public static (string Name, object Value)[] Replication { get; } = Parse("""
        connected_slaves master_failover_state:no-failover master_replid2:0000000000000000000000000000000000000000 master_repl_offset
        second_repl_offset:-1 repl_backlog_active repl_backlog_size repl_backlog_first_byte_offset repl_backlog_histlen
        """);

    /// <summary>A silo that reports the role of a replica reads the same data as any other, and accepts writes.</summary>
    public static (string Name, object Value)[] Replica { get; } = Parse("""
        master_link_status:up master_last_io_seconds_ago master_sync_in_progress slave_read_repl_offset slave_repl_offset slave_priority:100
        slave_read_only replica_announced:1
        """);

    public static (string Name, object Value)[] Cpu { get; } = Parse("""
        used_cpu_sys_children:0.000000 used_cpu_user_children:0.000000 used_cpu_sys_main_thread:0.000000 used_cpu_user_main_thread:0.000000
        """);

    public static (string Name, object Value)[] Sentinel { get; } = Parse("""
        sentinel_masters:1 sentinel_tilt sentinel_tilt_since_seconds:-1 sentinel_running_scripts sentinel_scripts_queue_length
        sentinel_simulate_failure_flags
        """);

    /// <summary>The fields of every server that a Sentinel lists.</summary>
    public static (string Name, object Value)[] SentinelLink { get; } = Parse("""
        link-pending-commands link-refcount:1 last-ping-sent last-ok-ping-reply last-ping-reply down-after-milliseconds
        """);

    public static (string Name, object Value)[] SentinelPrimary { get; } = Parse("""
        info-refresh role-reported:master role-reported-time config-epoch quorum:1 failover-timeout parallel-syncs:1
        """);

    public static (string Name, object Value)[] SentinelReplica { get; } = Parse("""
        info-refresh role-reported:slave role-reported-time master-link-down-time master-link-status:ok slave-priority:100 slave-repl-offset
        replica-announced:1
        """);

    public static (string Name, object Value)[] SentinelPeer { get; } = Parse("last-hello-message voted-leader:? voted-leader-epoch");

    /// <summary>The fields of MEMORY STATS that are 0.</summary>
    public static string[] MemoryCounts { get; } =
    [
        "startup.allocated", "replication.backlog", "clients.slaves", "cluster.links", "aof.buffer", "lua.caches", "functions.caches",
        "allocator.allocated", "allocator.active", "allocator.resident", "allocator-fragmentation.bytes", "allocator-rss.bytes",
        "rss-overhead.bytes",
    ];

    /// <summary>The fields of MEMORY STATS that are 1.</summary>
    public static string[] MemoryRatios { get; } = ["allocator-fragmentation.ratio", "allocator-rss.ratio", "rss-overhead.ratio"];

    /// <summary>Parses fields of the form <c>name:value</c>. A name alone has the value 0.</summary>
    private static (string Name, object Value)[] Parse(string fields) => [.. fields
        .Split([' ', '\r', '\n'], StringSplitOptions.RemoveEmptyEntries)
        .Select(static field => field.Split(':') is [var name, var value] ? (name, (object)value) : (field, "0"))];
}
