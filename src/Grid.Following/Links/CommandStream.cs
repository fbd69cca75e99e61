using Grid.Formats.Following;

namespace Grid.Following.Links;

/// <summary>Applies a totally ordered stream of commands exactly once. Calls must not overlap, and any exception ends its use.</summary>
internal sealed class CommandStream
{
    private readonly IFollowTarget _target;
    private readonly StreamPlanner _planner;

    private CommandStream(IFollowTarget target, StreamPlanner planner) => (_target, _planner, Applied) = (target, planner, planner.Lowest);

    /// <summary>The position up to which every group is applied. A new instance must be given the stream from here on.</summary>
    public StreamPosition Applied { get; private set; }

    /// <summary>The position from which the next run would resume. <see cref="CheckpointAsync"/> raises it to <see cref="Applied"/>.</summary>
    public StreamPosition Lowest => _planner.Lowest;

    /// <summary>The position of the shard that is furthest ahead. If the source's history lacks it, the stream cannot be resumed.</summary>
    public StreamPosition Highest => _planner.Highest;

    public string Name => _planner.Name;

    /// <summary>
    /// The gaps that all later batches store in their positions. They must cover every key that those batches leave different from the
    /// source. After a resume, that includes all <see cref="StoredGaps"/>.
    /// </summary>
    public ReadOnlyMemory<byte> Gaps
    {
        get => _planner.Gaps;
        set => _planner.Gaps = value;
    }

    /// <inheritdoc cref="StreamPlanner.StoredGaps"/>
    public IEnumerable<ReadOnlyMemory<byte>> StoredGaps => _planner.StoredGaps;

    /// <summary>Continues a stream, or returns null if a shard has no position for it, so that a full sync is needed.</summary>
    public static CommandStream? Resume(IFollowTarget target, string name, FollowRecord[] records) =>
        Array.Exists(records, record => record.PositionOf(name).Length == 0)
            ? null
            : new CommandStream(target, new StreamPlanner(name, records.Select(record => record.PositionOf(name))));

    /// <summary>Gives every shard its first position, after all batches of the full sync have been applied.</summary>
    public static async Task<CommandStream> StartAsync(IFollowTarget target, string name, StreamPosition position, CancellationToken cancellation)
    {
        byte[] first = position.ToArray();
        await Task.WhenAll(Enumerable.Range(0, target.ShardCount)
            .Select(shard => target.ApplyAsync(new FollowBatch(name).Advance(shard, [], first), cancellation))).ConfigureAwait(false);
        return new CommandStream(target, new StreamPlanner(name, Enumerable.Repeat(first, target.ShardCount)));
    }

    /// <summary>Applies the complete groups of a round. The source can fill the next round in the meantime.</summary>
    /// <exception cref="FollowException">A command failed. The groups before its own are applied.</exception>
    public Task ApplyAsync(CommandRound round, CancellationToken cancellation) =>
        round.Groups == 0 ? Task.CompletedTask : ApplyAsync(round, 0, round.Groups, cancellation);

    /// <summary>Advances the shards that have had no commands. Call it about once a second, to keep the resume position recent.</summary>
    public Task CheckpointAsync(CancellationToken cancellation) => RunAsync(_planner.PlanAdvance(Applied), cancellation);

    /// <summary>Completes a batch that fills gaps of one shard at <see cref="Applied"/>. Apply such batches in order.</summary>
    public FollowBatch Amend(FollowBatch batch, int shard) => _planner.Amend(batch, shard, Applied);

    /// <summary>Applies a command that clears keyspaces. It is atomic in each shard.</summary>
    /// <param name="keyspaces">The keyspaces, which no other stream may write.</param>
    /// <param name="end">The position after the command.</param>
    /// <param name="cancellation">Ends the wait.</param>
    public async Task ClearAsync(IReadOnlyCollection<string> keyspaces, StreamPosition end, CancellationToken cancellation)
    {
        List<FollowBatch> batches = _planner.PlanAdvance(end);
        foreach (FollowBatch batch in batches)
        {
            foreach (string keyspace in keyspaces)
                batch.Clear(keyspace);
        }

        await RunAsync(batches, cancellation).ConfigureAwait(false);
        Applied = end;
    }

    private async Task ApplyAsync(CommandRound round, int first, int count, CancellationToken cancellation)
    {
        if (_planner.Plan(round, first, count) is not { } batches)
        {
            await _target.ResetAsync(cancellation).ConfigureAwait(false);
            throw new InvalidOperationException("A restart from disk kept only part of a transaction of the source, so a new sync is needed.");
        }

        try
        {
            await RunAsync(batches, cancellation).ConfigureAwait(false);
        }
        catch (FollowException) when (count > 1)
        {
            // Together, the groups may exceed a limit that none exceeds alone. Otherwise, this finds the one that fails.
            await ApplyAsync(round, first, count / 2, cancellation).ConfigureAwait(false);
            await ApplyAsync(round, first + (count / 2), count - (count / 2), cancellation).ConfigureAwait(false);
        }

        Applied = round.EndOf(first + count - 1);
    }

    private async Task RunAsync(List<FollowBatch> batches, CancellationToken cancellation)
    {
        Task[] calls = [.. batches.Select(batch => _target.ApplyAsync(batch, cancellation))];
        await Task.WhenAll(calls).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        for (int i = 0; i < calls.Length; i++)
        {
            if (calls[i].IsCompletedSuccessfully)
                _planner.OnApplied(batches[i]);
        }

        // An unknown outcome takes precedence, because nothing can be planned after it.
        foreach (Task call in calls.OrderBy(static call => call.Exception?.InnerException is FollowException))
            await call.ConfigureAwait(false);
    }
}
