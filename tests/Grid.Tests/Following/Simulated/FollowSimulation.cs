using Grid.Client;
using Grid.Client.Commands;
using Grid.Client.Contracts.Operator;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Following.Links;
using Grid.Formats.Operations;
using Xunit;

namespace Grid.Tests.Following.Simulated;

/// <summary>
/// Follows a source and promotes the link, with the real steps of a run on real primaries. Runs are replaced but keep running, calls are
/// delayed, repeated and lost, silos learn the link late, primaries fail over, and all shards restart from disk at different moments.
/// </summary>
/// <remarks>Every task completes on the calling thread, so a seed always takes the same steps. See src/docs/internals/following.md.</remarks>
internal sealed class FollowSimulation : IShardCaller, IRunLinks, IDisposable
{
    /// <summary>After the link has ended, the calls that are still on their way must have no effect.</summary>
    public const int StepsAfterEnd = 150;

    private const int MaxSteps = 50_000;

    private readonly SimRandom _random;
    private readonly FollowerShards _shards = new();
    private readonly SimulatedSource _source;
    private readonly List<Action> _events = [];
    private readonly List<(Ticket Ticket, Action<Answer> Handle)> _calls = [];
    private readonly int _promotionStep;
    private FollowLink? _link = new() { Name = FollowerShards.Link, Token = FollowerShards.Token, Keyspaces = [FollowerShards.Keyspace] };
    private (FollowTarget Target, IFollowSession Session, Task Task)? _run;
    private Task? _drain;
    private string? _promotedContents;

    public FollowSimulation(ulong seed)
    {
        _random = new SimRandom(seed);
        _source = new SimulatedSource(_random, () => Later(static () => true));
        (IsForced, _promotionStep) = (_random.Chance(0.4), _random.Between(100, 900));
    }

    public bool IsForced { get; }

    /// <summary>Whether faults occur at random. They end some time after the promotion begins.</summary>
    public bool HasRandomFaults { get; init; } = true;

    /// <summary>Whether most persisted writes are rejected until the promotion is decided.</summary>
    public bool HasSlowDisks { get => field && _link?.Phase == FollowPhase.Following; init; }

    /// <summary>A step, and a fault that occurs before it.</summary>
    public (int Step, Action<FollowSimulation> Inject)? Fault { get; init; }

    public int Steps { get; private set; }

    public int Resumptions => _source.Resumptions;

    int IShardCaller.ShardCount => FollowerShards.Count;

    bool IShardCaller.HasDisks => true;

    private FollowedKeyspace? StoredView =>
        _link is { Phase: not FollowPhase.Promoted } link ? new FollowedKeyspace(link.Name, link.Token, link.IsComplete) : null;

    private bool IsFaulty => HasRandomFaults && Steps < _promotionStep + 300;

    public void Run()
    {
        // A context would move the continuations to other threads.
        SynchronizationContext? context = SynchronizationContext.Current;
        SynchronizationContext.SetSynchronizationContext(null);
        try
        {
            LearnEverywhere();
            for (int remaining = StepsAfterEnd; remaining > 0; remaining -= _link is null ? 1 : 0)
            {
                Assert.True(++Steps < MaxSteps, $"F5: the link has not ended. {_run?.Task.Exception?.InnerException?.Message}");
                InjectFaults();
                Step();
                Check();
            }
        }
        finally
        {
            SynchronizationContext.SetSynchronizationContext(context);
        }
    }

    /// <summary>Starts another run, as if the runner had failed. The earlier one continues.</summary>
    public void ReplaceRun() => (_run, _drain) = (null, null);

    public void FailOver() => _shards.FailOver(_random.Below(FollowerShards.Count));

    public void LosePower()
    {
        _events.Clear();
        _calls.Clear();
        _shards.Messages.Clear();
        for (int shard = 0; shard < FollowerShards.Count; shard++)
            _shards.RestartFromDisk(shard, kept: _random.Chance(0.2) ? _random.NextFraction() : 1 - (0.1 * _random.NextFraction()));
        LearnEverywhere();
        ReplaceRun();
    }

    public void Dispose() => _shards.Dispose();

    Task IShardCaller.PauseAsync(CancellationToken cancellation) => Task.CompletedTask;

    int IShardCaller.ShardOf(string keyspace, ReadOnlySpan<byte> key) => key[0] - '0';

    Task<byte[]> IShardCaller.CallAsync(int shard, ReadOnlySpan<byte> command, Durability durability, CancellationToken cancellation)
    {
        // The disks are slow, but never for as long as a flush waits.
        if (durability == Durability.Persisted && HasSlowDisks && _random.Chance(0.7))
            return Task.FromException<byte[]>(new GridNotPersistedException("The disk is behind."));
        (byte[] bytes, TaskCompletionSource<byte[]> reply) = (command.ToArray(), new());
        _events.Add(() => _calls.Add((_shards.Execute(shard, bytes), OnAnswer)));

        // Only a position protects a batch from a repeat, so those of a load are not repeated.
        if (IsFaulty && _link is { IsComplete: true } && _random.Chance(0.03))
            _events.Add(() => _shards.Execute(shard, bytes));
        if (IsFaulty && _random.Chance(0.01))
            _events.Add(() => reply.TrySetException(new GridIndeterminateException("The call timed out.")));
        return reply.Task;

        void OnAnswer(Answer answer)
        {
            if (answer is not { Status: BatchStatus.Ok, Only.Status: OperationStatus.Ok })
            {
                reply.TrySetException(new GridUnavailableException($"The call failed: {answer.Message}"));
                return;
            }

            if (durability == Durability.Persisted)
                _shards.Persist(shard);
            reply.TrySetResult(answer.Only.Bytes);
        }
    }

    Task<FollowLink?> IRunLinks.ChangeInRunAsync(FollowLink run, Func<FollowLink, FollowLink?> change) =>
        Later(() => _link = _link?.Run == run.Run ? change(_link) : throw new GridException("The run was superseded."));

    Task IRunLinks.ConfirmAsync(CancellationToken cancellation) => Later(() =>
    {
        LearnEverywhere();
        return true;
    });

    private Task<T> Later<T>(Func<T> step)
    {
        TaskCompletionSource<T> result = new();
        _events.Add(() =>
        {
            try
            {
                result.SetResult(step());
            }
            catch (GridException failure)
            {
                result.SetException(failure);
            }
        });
        return result.Task;
    }

    private void LearnEverywhere()
    {
        for (int shard = 0; shard < FollowerShards.Count; shard++)
            _shards.Learn(shard, StoredView);
    }

    private void InjectFaults()
    {
        if (Fault?.Step == Steps)
            Fault.Value.Inject(this);
        switch (IsFaulty ? _random.Below(600) : -1)
        {
            case 0 or 1 or 2:
                ReplaceRun();
                break;
            case 3 or 4:
                FailOver();
                break;
            case 5:
                LosePower();
                break;
            case 6:
                _source.BacklogStart = _source.Offset;
                break;
            case > 6 and < 12 when _shards.Messages.Count > 0:
                _shards.Messages.RemoveAt(_random.Below(_shards.Messages.Count));
                break;
        }
    }

    private void Step()
    {
        int choice = _random.Below(20);
        if (choice == 0)
            _shards.Tick();
        else if (choice == 1 && _random.Below(FollowerShards.Count) is var shard)
            _shards.Learn(shard, StoredView);
        else if (choice is 2 or 3 && !_source.IsFrozen)
            _source.Write();
        else if (choice < 12 && _shards.Messages.Count > 0)
            _shards.Deliver(_random.Below(_shards.Messages.Count));
        else if (_events.Count > 0)
            Take(_events, _random.Chance(0.8) ? _events.Count - 1 - _random.Below(Math.Min(_events.Count, 3)) : _random.Below(_events.Count))();
        while (_calls.FindIndex(static call => !call.Ticket.IsWaiting) is >= 0 and var index && Take(_calls, index) is var (ticket, handle))
            handle(ticket.Done);
        Supervise();
    }

    private static T Take<T>(List<T> items, int index)
    {
        T item = items[index];
        items.RemoveAt(index);
        return item;
    }

    /// <summary>Does what the runner and the operator do: starts runs, and decides the promotion.</summary>
    private void Supervise()
    {
        if (_run?.Task.Exception?.InnerException is { } failure)
        {
            Assert.True(failure is GridException or InvalidOperationException, $"F5: a run has failed for good: {failure}");
            ReplaceRun();
        }

        if (_link is { Phase: FollowPhase.Following, IsComplete: true } link && _run is var (target, session, _) && Steps > _promotionStep)
        {
            if (!IsForced && _drain is null or { IsFaulted: true })
                _drain = target.DrainAsync(session, new PromoteRequest(), CancellationToken.None);
            if (IsForced || _drain!.IsCompletedSuccessfully)
                (_link, _run) = (link with { Phase = FollowPhase.Promoting }, null);
        }

        if (_link is null || _run is not null)
            return;
        FollowTarget next = new(_link = _link with { Run = _link.Run + 1 }, this, this, static _ => { });
        IFollowSession opened = _source.Open(next);
        _run = (next, opened, next.Link.Phase == FollowPhase.Following ? opened.RunAsync(CancellationToken.None) : PromoteAsync(next));
    }

    private async Task PromoteAsync(FollowTarget target)
    {
        if (target.Link.Phase == FollowPhase.Promoting)
            await target.PromoteAsync(_source, CancellationToken.None);
        await target.RemoveAsync(CancellationToken.None);
    }

    private void Check()
    {
        if (StoredView is null)
        {
            CheckPromoted();
            return;
        }

        for (int shard = 0; shard < FollowerShards.Count; shard++)
        {
            byte[] position = _shards.PositionOf(shard);
            Assert.True(position.Length > 0 || !_shards.ViewOf(shard)!.IsComplete, $"F2: shard {shard} is readable during a sync.");
            if (position.Length > 0)
                CheckContents(shard, StreamPosition.Read(position).Offset, "F1");
        }
    }

    /// <summary>A promoted keyspace removes its expired entries, so the positions show whether a batch has arrived.</summary>
    private void CheckPromoted()
    {
        string contents = string.Join(' ', Enumerable.Range(0, FollowerShards.Count).Select(shard => Convert.ToHexString(_shards.PositionOf(shard))));
        for (int shard = 0; shard < FollowerShards.Count && _promotedContents is null && !IsForced; shard++)
            CheckContents(shard, _source.Offset, "F4");
        Assert.True(contents == (_promotedContents ??= contents), "F3: a shard has changed after the promotion.");
    }

    private void CheckContents(int shard, long offset, string invariant)
    {
        foreach (string key in SimulatedSource.Keys.Where(key => key[0] - '0' == shard))
        {
            if (_shards.StoredAt(key) != _source.ValueAt(offset, key))
                Assert.Fail($"{invariant}: at offset {offset}, {key} is '{_shards.StoredAt(key)}' and not '{_source.ValueAt(offset, key)}'.");
        }
    }
}
