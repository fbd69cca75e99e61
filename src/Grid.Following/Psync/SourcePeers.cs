namespace Grid.Following.Psync;

/// <summary>What the servers that Grid does not follow have reported.</summary>
/// <param name="Conflict">The reason why clients may be writing to a server whose writes Grid does not receive, or null.</param>
/// <param name="Failures">The errors of the servers that could not be asked.</param>
internal sealed record PeerSurvey(string? Conflict, IOException[] Failures);

/// <summary>Asks the other servers of a source whether one of them has become a primary too. One caller at a time.</summary>
/// <remarks>A primary does not learn that its replica has been promoted, so the stream alone would look healthy.</remarks>
internal sealed class SourcePeers(SourceLayout layout, TimeProvider time) : IDisposable
{
    private static readonly TimeSpan WatchInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan ReplyTimeout = TimeSpan.FromSeconds(5);

    /// <summary>A connection for each of the other servers, followed by one for the followed server.</summary>
    private readonly SourceConnection?[] _connections = new SourceConnection?[layout.Others.Length + 1];

    /// <summary>Checks once that the followed servers receive all writes.</summary>
    /// <returns>A sentence for each server that could not be asked.</returns>
    /// <exception cref="IOException">They may not, or the followed server did not respond.</exception>
    public static async Task<string[]> ConfirmAsync(SourceLayout layout, TimeProvider time, CancellationToken cancellation)
    {
        using SourcePeers peers = new(layout, time);
        PeerSurvey survey = await peers.SurveyAsync(cancellation).ConfigureAwait(false);
        return survey.Conflict is { } conflict
            ? throw new IOException(conflict)
            : [.. survey.Failures.Select(static failure =>
                $"{failure.Message} If that server has been promoted, Grid lacks the writes that it has accepted since.")];
    }

    /// <summary>Returns why a server outside a cluster may have writes that the followed one lacks, or null.</summary>
    public static string? FindConflict(SourceAddress followed, SourceInfo followedInfo, SourceAddress other, SourceInfo otherInfo)
    {
        const string Alternative = $"If it no longer belongs to the source, repeat 'grid follow --replace' without it in " +
            $"--option {SourceSettings.NodesOption}.";
        if (otherInfo.ReplicationId == followedInfo.ReplicationId || otherInfo.IsSameServer(followedInfo) || otherInfo.IsSentinel)
            return null;
        if (otherInfo.IsPrimary && !otherInfo.IsBlank)
        {
            return $"{other} is a primary too, and Grid does not receive its writes from {followed}. Make the server that clients no " +
                $"longer use a replica of the other, or shut it down. {Alternative}";
        }

        return !otherInfo.IsPrimary && otherInfo["master_link_status"] == "up"
            ? $"{other} replicates {otherInfo["master_host"]}:{otherInfo["master_port"]}, whose writes Grid does not receive from " +
                $"{followed}. If that is the new primary, follow it with --replace. {Alternative}"
            : null;
    }

    /// <summary>Returns at once if the source has no other server, and otherwise ends only with an exception.</summary>
    public async Task WatchAsync(CancellationToken cancellation)
    {
        while (layout.Others.Length > 0)
        {
            await Task.Delay(WatchInterval, time, cancellation).ConfigureAwait(false);
            string? conflict = null;
            try
            {
                conflict = (await SurveyAsync(cancellation).ConfigureAwait(false)).Conflict;
            }
            catch (IOException)
            {
                // The session decides how long the followed server may be silent.
            }

            if (conflict is not null)
                throw new IOException(conflict);
        }
    }

    public void Dispose() => Array.ForEach(_connections, static connection => connection?.Dispose());

    private async Task<PeerSurvey> SurveyAsync(CancellationToken cancellation)
    {
        Answer[] answers = await Task.WhenAll(layout.Others.Select((other, i) => AskAsync(i, other, cancellation))).ConfigureAwait(false);
        IOException[] failures = [.. answers.Select(static answer => answer.Failure).OfType<IOException>()];
        if (layout.Primaries[0].IsInCluster)
        {
            string? claim = Array.Find(answers, static answer => answer.ServesSlots) is { } promoted
                ? $"{promoted.Address} reports that it is a primary with slots, but the primaries that Grid follows do not know that."
                : null;
            return new PeerSurvey(claim, failures);
        }

        if (failures.Length == answers.Length)
            return new PeerSurvey(Conflict: null, failures);
        Answer followed = await AskAsync(answers.Length, layout.Primaries[0].Address, cancellation).ConfigureAwait(false);
        SourceInfo followedInfo = followed.Info ?? throw followed.Failure!;
        string? conflict = answers.Where(static answer => answer.Info is not null)
            .Select(answer => FindConflict(followed.Address, followedInfo, answer.Address, answer.Info!))
            .FirstOrDefault(static found => found is not null);
        return new PeerSurvey(conflict, failures);
    }

    private async Task<Answer> AskAsync(int index, SourceAddress address, CancellationToken cancellation)
    {
        using var limited = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        limited.CancelAfter(ReplyTimeout);
        try
        {
            SourceConnection connection =
                _connections[index] ??= await SourceConnection.OpenAsync(layout.Settings, address, limited.Token).ConfigureAwait(false);
            SourceInfo info = await SourceInfo.ReadAsync(connection, "default", limited.Token).ConfigureAwait(false);
            bool servesSlots = info is { IsCluster: true, IsPrimary: true }
                && (await ClusterMap.ReadAsync(connection, layout.Settings.UsesTls, limited.Token).ConfigureAwait(false)).ServesSlots;
            return new Answer(address, info, servesSlots, Failure: null);
        }
        catch (Exception failure) when (failure is IOException or OperationCanceledException && !cancellation.IsCancellationRequested)
        {
            _connections[index]?.Dispose();
            _connections[index] = null;
            return new Answer(address, Info: null, ServesSlots: false, failure as IOException ?? new($"{address} did not respond."));
        }
    }

    private sealed record Answer(SourceAddress Address, SourceInfo? Info, bool ServesSlots, IOException? Failure);
}
