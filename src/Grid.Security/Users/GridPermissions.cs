namespace Grid.Security.Users;

/// <summary>A user's permissions. View and export apply only to the cluster, and administer to the cluster or to keyspaces.</summary>
[Flags]
internal enum GridPermissions
{
    /// <summary>No permissions.</summary>
    None = 0,

    /// <summary>Read entries by key.</summary>
    Read = 1,

    /// <summary>Write entries, their expiry and counters.</summary>
    Write = 2,

    /// <summary>Delete entries and clear keyspaces.</summary>
    Delete = 4,

    /// <summary>List keys.</summary>
    Scan = 8,

    /// <summary>View the status and statistics of silos and keyspaces. Any permission on a keyspace implies it for that one.</summary>
    View = 16,

    /// <summary>Export and back up all data.</summary>
    Export = 32,

    /// <summary>Operate the cluster and manage its users. On keyspaces, change their indexes and settings.</summary>
    Administer = 64,

    /// <summary>Cache entries under leases, which can delay writes. <see cref="Write"/> implies it, so the sets below need not.</summary>
    Lease = 128,

    /// <summary>All keyspace permissions.</summary>
    Data = Read | Write | Delete | Scan,

    /// <summary>All cluster permissions.</summary>
    Cluster = View | Export | Administer,

    /// <summary>All permissions.</summary>
    All = Data | Cluster,
}
