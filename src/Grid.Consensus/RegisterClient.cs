using System.Collections.Concurrent;
using System.Collections.Immutable;
using Grid.Formats;
using Grid.Replication.Consensus;
using Grid.Replication.Time;

namespace Grid.Consensus;

/// <summary>Reads and writes the cluster's registers: finds the voters, retries, and completes voter set changes.</summary>
/// <remarks>Thread-safe. The caller's token bounds every wait.</remarks>
/// <param name="peers">The voters.</param>
/// <param name="findVoters">Asks all known silos for the newest voter set.</param>
/// <param name="entropy">The source of proposer IDs and backoff jitter.</param>
internal sealed class RegisterClient(VoterPeers peers, Func<CancellationToken, Task<VoterSet?>> findVoters, IEntropy entropy)
{
    /// <summary>The number of retries on a halted voter set before this silo completes the change that another silo started.</summary>
    private const int SlowAttempts = 4;

    private const int SearchInterval = 4;

    private static readonly Backoff Backoff = Backoff.FromMilliseconds(4, 200);

    private readonly long _proposer = entropy.NextId();
    private readonly ConcurrentDictionary<string, Prepared> _prepared = new(StringComparer.Ordinal);
    private readonly ConcurrentDictionary<string, SemaphoreSlim> _writers = new(StringComparer.Ordinal);
    private readonly Lock _lock = new();
    private long _number;
    private volatile VoterSet? _set;
    private volatile VoterSet? _decided;

    /// <summary>The voter set in use, or null until one is adopted.</summary>
    public VoterSet? Set => _set;

    /// <summary>The set that was decided to follow <see cref="Set"/> but has had no quorum since; null if there is none.</summary>
    public VoterSet? Successor => _decided is { } next && next.Number > _set?.Number ? next : null;

    /// <summary>Reads a register. Returns null if it was never written.</summary>
    /// <exception cref="OperationCanceledException">No quorum responded in time.</exception>
    public Task<RegisterValue?> ReadAsync(string key, CancellationToken cancellation) => ProposeAsync(key, null, cancellation);

    /// <summary>Writes a register and completes when the outcome is known.</summary>
    /// <returns>The resulting value. The write succeeded if this is the value that it wrote.</returns>
    /// <exception cref="OperationCanceledException">No quorum responded in time. The write may or may not take effect.</exception>
    public async Task<RegisterValue?> WriteAsync(string key, RegisterWrite write, CancellationToken cancellation)
    {
        // Concurrent proposals from one silo for the same register would only preempt each other.
        SemaphoreSlim writer = _writers.GetOrAdd(key, static _ => new SemaphoreSlim(1));
        await writer.WaitAsync(cancellation).ConfigureAwait(false);
        try
        {
            return await ProposeAsync(key, write, cancellation).ConfigureAwait(false);
        }
        finally
        {
            writer.Release();
        }
    }

    /// <summary>Adopts a voter set if it is newer and a quorum of its voters has installed it.</summary>
    /// <returns>True if this set or a newer one is now in use.</returns>
    public async Task<bool> TakeAsync(VoterSet set, bool waitsForAll, CancellationToken cancellation)
    {
        for (VoterSet? next = set; next is not null;)
        {
            if (!waitsForAll && _set is { } known && known.Cluster == next.Cluster && known.Number >= next.Number)
                return true;
            VoterInstall install = new(next, waitsForAll);
            await RunAsync(install, cancellation).ConfigureAwait(false);
            if (install.End is ConversationEnd.Done or ConversationEnd.Halted)
            {
                lock (_lock)
                {
                    if (_set is null || _set.Number < next.Number)
                        _set = next;
                }

                return true;
            }

            next = install.End == ConversationEnd.Moved ? install.Newer : null;
        }

        return false;
    }

    /// <summary>Changes the voter set.</summary>
    /// <returns>True on success; false if another change won or no quorum responded.</returns>
    public async Task<bool> ChangeVotersAsync(VoterSet set, ImmutableArray<Voter> voters, CancellationToken cancellation)
    {
        VoterChange change = new(set, voters, NextBallot(set));
        await RunAsync(change, cancellation).ConfigureAwait(false);
        LearnFrom(change);
        if (change.IsDecided)
            _decided = change.Next!.Set;
        VoterSet? next = change.End switch
        {
            ConversationEnd.Done => change.Next!.Set,
            ConversationEnd.Moved => change.Newer,
            _ => null,
        };
        return next is not null && await TakeAsync(next, waitsForAll: false, cancellation).ConfigureAwait(false) && next.Voters.SequenceEqual(voters);
    }

    private async Task<RegisterValue?> ProposeAsync(string key, RegisterWrite? write, CancellationToken cancellation)
    {
        for (int attempt = 0; ; attempt++)
        {
            VoterSet set = _set ?? throw new InvalidOperationException("The cluster's voters are not known yet.");
            Prepared? prepared = write is not null && _prepared.TryRemove(key, out Prepared? right) && right.Ballot.Set == set.Number ? right : null;
            Proposal proposal = new(set, key, write, prepared?.Ballot ?? NextBallot(set), NextBallot(set), prepared);
            await RunAsync(proposal, cancellation).ConfigureAwait(false);
            LearnFrom(proposal);
            if (proposal.End == ConversationEnd.Done)
            {
                if (proposal.Prepared is { } next)
                    _prepared[key] = next;
                return proposal.Value;
            }

            await PrepareNextAsync(set, proposal, attempt, cancellation).ConfigureAwait(false);
        }
    }

    private async Task PrepareNextAsync(VoterSet set, Proposal failed, int attempt, CancellationToken cancellation)
    {
        if (failed.End == ConversationEnd.Moved && await TakeAsync(failed.Newer!, waitsForAll: false, cancellation).ConfigureAwait(false))
            return;

        int delayMs = (int)(Backoff.GetDelayMs(attempt + 1) * entropy.NextFraction()) + 1;
        await Task.Delay(delayMs, cancellation).ConfigureAwait(false);
        if (failed.End == ConversationEnd.Halted && attempt >= SlowAttempts)
            await ChangeVotersAsync(set, set.Voters, cancellation).ConfigureAwait(false);
        else if (failed.End == ConversationEnd.Behind)
            await TakeAsync(set, waitsForAll: true, cancellation).ConfigureAwait(false);

        // All voters of this set may have left or lost their state, in which case other silos know a newer set.
        if (attempt % SearchInterval == SearchInterval - 1 && await findVoters(cancellation).ConfigureAwait(false) is { } newest)
            await TakeAsync(newest, waitsForAll: false, cancellation).ConfigureAwait(false);
    }

    /// <summary>Raises the ballot number above what the voters have promised to other proposers.</summary>
    private void LearnFrom(Conversation ended)
    {
        long promised = ended.Promised.Number;
        for (long known = Volatile.Read(ref _number); known < promised && Interlocked.CompareExchange(ref _number, promised, known) != known;)
            known = Volatile.Read(ref _number);
    }

    private Ballot NextBallot(VoterSet set) => new(set.Number, Interlocked.Increment(ref _number), _proposer);

    /// <summary>Runs a conversation to completion.</summary>
    private async Task RunAsync(Conversation conversation, CancellationToken cancellation)
    {
        TaskCompletionSource over = new(TaskCreationOptions.RunContinuationsAsynchronously);
        int asked = 0;
        lock (conversation)
            AskNext();
        await over.Task.WaitAsync(cancellation).ConfigureAwait(false);

        void AskNext()
        {
            if (conversation.Calls is not [{ Round: int round }, ..] || round == asked)
                return;
            asked = round;
            foreach (VoterCall call in conversation.Calls)
                _ = AnswerAsync(call);
        }

        async Task AnswerAsync(VoterCall call)
        {
            VoterAnswer answer;
            try
            {
                answer = await peers.AskAsync(call, cancellation).ConfigureAwait(false);
            }
            catch (Exception failure)
            {
                over.TrySetException(failure);
                return;
            }

            lock (conversation)
            {
                conversation.OnAnswer(call, answer);
                if (conversation.End == ConversationEnd.None)
                    AskNext();
                else
                    over.TrySetResult();
            }
        }
    }
}
