using System.Globalization;
using Grid.Formats.Commands;

namespace Grid.Following.Psync;

/// <summary>The settings <c>min-replicas-to-write</c> and <c>min-replicas-max-lag</c> of a primary.</summary>
internal readonly record struct WriteQuorum(long Replicas, long MaxLagSeconds)
{
    /// <summary>The weakest quorum, which stands in for one that Grid may not read.</summary>
    public static readonly WriteQuorum Assumed = new(Replicas: 1, MaxLagSeconds: 10);

    /// <summary>Returns null if the server refuses to show its settings.</summary>
    public static async Task<WriteQuorum?> ReadAsync(SourceConnection connection, CancellationToken cancellation)
    {
        RespReply reply = await connection.TryCallAsync(["CONFIG", "GET", "min-replicas-*"], cancellation).ConfigureAwait(false);
        long? replicas = Find("min-replicas-to-write");
        long? maxLag = Find("min-replicas-max-lag");
        return replicas is null || maxLag is null ? null : new WriteQuorum(replicas.Value, maxLag.Value);

        long? Find(string name) => reply.Items.Chunk(2).FirstOrDefault(pair => pair[0].Text == name) is [_, var value]
            && long.TryParse(value.Text, CultureInfo.InvariantCulture, out long number) ? number : null;
    }

    /// <summary>Returns whether a primary would reject writes, were it not for followers that it cannot promote.</summary>
    /// <param name="info">The primary.</param>
    /// <param name="isAttached">Whether its list of replicas already has the follower that asks.</param>
    public bool DependsOnFollowers(SourceInfo info, bool isAttached)
    {
        long maxLag = MaxLagSeconds;
        int good = info.Replicas.Count(replica => replica.CanBePromoted && replica.IsOnline && replica.LagSeconds <= maxLag);
        int followers = info.Replicas.Count(static replica => !replica.CanBePromoted) + (isAttached ? 0 : 1);
        return good < Replicas && good + followers >= Replicas;
    }
}

/// <summary>Keeps a server from relying on Grid, which it lists as a replica but can never promote. One caller at a time.</summary>
/// <remarks>
/// <see cref="ReplicaLink"/> acknowledges no offset, which is enough for <c>WAIT</c> and for the choice of a failover's target. This class
/// covers the decisions that depend on the mere presence of a replica.
/// </remarks>
internal sealed class ReplicaGuard
{
    private bool _hadReplicas = true;
    private bool _mayReadSettings = true;
    private bool _hasRequestedAcknowledgements;

    /// <summary>Returns why Grid must not be attached to a server now, or null.</summary>
    /// <param name="connection">An ordinary connection to the server.</param>
    /// <param name="info">Its current state, with at least the default sections.</param>
    /// <param name="isAttached">Whether Grid has sent <c>PSYNC</c>. Only then does it send anything that changes the server.</param>
    /// <param name="cancellation">Ends the check.</param>
    public async Task<string?> FindObstacleAsync(
        SourceConnection connection, SourceInfo info, bool isAttached, CancellationToken cancellation)
    {
        if (info.IsShuttingDown)
            return $"{connection.Address} is shutting down.";
        if (!info.IsPrimary)
            return null;

        bool hasReplicas = info.Replicas.Any(static replica => replica.CanBePromoted);
        if (!info.IsWaitingToFailOver)
        {
            _hadReplicas = hasReplicas;
        }
        else if (!hasReplicas)
        {
            // Without Grid, the server would have refused the command. Now it pauses writes until a replica catches up, which none will.
            bool isCausedByGrid = isAttached && !_hadReplicas;
            if (!isCausedByGrid || (await connection.TryCallAsync(["FAILOVER", "ABORT"], cancellation).ConfigureAwait(false)).IsError)
                return $"{connection.Address} has paused writes for a FAILOVER, but has no replica to promote. Run FAILOVER ABORT there.";
        }

        // While the stream is empty, a replica that has acknowledged nothing counts as caught up. WAIT adds a request to the stream.
        if (isAttached && info.Offset == 0 && info["repl_backlog_active"] == "1" && !_hasRequestedAcknowledgements)
        {
            await connection.TryCallAsync(["WAIT", int.MaxValue, 1], cancellation).ConfigureAwait(false);
            _hasRequestedAcknowledgements = true;
        }

        return info.HasWriteQuorum ? await CheckQuorumAsync(connection, info, isAttached, cancellation).ConfigureAwait(false) : null;
    }

    private async Task<string?> CheckQuorumAsync(
        SourceConnection connection, SourceInfo info, bool isAttached, CancellationToken cancellation)
    {
        // The server logs every refusal.
        WriteQuorum? quorum = _mayReadSettings ? await WriteQuorum.ReadAsync(connection, cancellation).ConfigureAwait(false) : null;
        _mayReadSettings = quorum is not null;
        return (quorum ?? WriteQuorum.Assumed).DependsOnFollowers(info, isAttached)
            ? $"{connection.Address} has fewer replicas than min-replicas-to-write, and would count Grid as one and accept writes that " +
                "a failover loses. Grid stays disconnected until you restore its replicas or lower that setting."
            : null;
    }
}
