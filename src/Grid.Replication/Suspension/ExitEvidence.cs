namespace Grid.Replication.Suspension;

/// <summary>The outcome of an attempt to connect to a silo's port.</summary>
internal enum PortState
{
    /// <summary>The attempt timed out or was accepted, which a proxy also does for a process that is gone.</summary>
    Unknown,

    /// <summary>Another machine's address refuses connections. Its process may have exited, or a network policy may reject them.</summary>
    Refusing,

    /// <summary>An address of this machine refuses connections, so no process listens there.</summary>
    Closed,
}

/// <summary>Decides whether a port proves that a silo's process has exited, or that an address is vacant.</summary>
internal static class ExitEvidence
{
    /// <param name="port">The state of the port.</param>
    /// <param name="hasAnnouncedExit">Whether the silo has handed over its shards in order to stop, so that its death costs nothing.</param>
    public static bool IsProof(PortState port, bool hasAnnouncedExit = false) =>
        port == PortState.Closed || (port == PortState.Refusing && hasAnnouncedExit);
}
