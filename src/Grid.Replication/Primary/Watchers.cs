using System.Text;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Replication.Primary.Execution;
using Grid.Replication.Time;

namespace Grid.Replication.Primary;

/// <summary>
/// Serves watchers. A long poll is held until there are changes or it times out. Watchers receive only committed changes, and only while
/// the primary holds its lease, so every later primary has those changes and an abandoned primary never reports a divergent history.
/// The polls of a near cache also wait for their <see cref="FreshnessProof"/>.
/// </summary>
internal sealed class Watchers(PrimaryTerm term)
{
    private const int WatchersMax = 16_384;
    private const int MaxRequests = 1024;
    private const int WatchMsMax = 60_000;

    /// <summary>The reply size after which the remaining polls of a batch receive only their next position.</summary>
    private const int AnswersBytesMax = 1 << 20;

    private readonly List<Watcher> _watchers = [];

    /// <summary>The clients of the held batches, so that a client without one needs no search.</summary>
    private readonly HashSet<ulong> _clients = [];

    /// <summary>Whether a batch may be waiting only for its proof.</summary>
    private bool _mayHaveUrgent;

    /// <summary>The number of held batches of long polls.</summary>
    public int Count => _watchers.Count;

    public static bool AsksForChanges(in BatchBytes request, in RequestHeader header, int operations) =>
        header.Number == 0 && new OperationReader(request.Span, operations).TryRead(out Operation first) && first.Kind == OperationKind.Changes;

    public void Watch(object token, in BatchBytes request, in RequestHeader header, int operations, ShardKeyCheck? keyCheck, Instant now)
    {
        ChangePoll[] polls = ReadPolls(request, header, operations, keyCheck);
        FreshnessProof? proof = Array.Exists(polls, static poll => poll.IsForCache) ? new(now) : null;
        foreach (ChangePoll poll in polls)
        {
            poll.NoteIn(term.ValueWatches, now);
            if (proof is not null)
                poll.OfferProof(proof, term.Options);
        }

        Watcher watcher = new(token, header.Client, now.MonotonicMs + Math.Min(header.TimeoutMs, WatchMsMax), polls, proof);

        // A client's new batch replaces its previous one: the earlier reply may have been lost, or the client has added watches.
        if (watcher.Client != 0 && _clients.Contains(watcher.Client))
            Answer(_watchers.FindLastIndex(other => other.Client == watcher.Client), now, isOver: true);
        if (HasAnswer(watcher, now))
        {
            Answer(watcher, now, isOver: false);
            return;
        }

        _mayHaveUrgent |= watcher.IsUrgent;

        // Near caches have their own limit, so that they never displace watches.
        if (_watchers.Count < WatchersMax || _watchers.Count(other => (other.Proof is null) == (proof is null)) < WatchersMax)
        {
            _watchers.Add(watcher);
            _clients.Add(watcher.Client);
            return;
        }

        string reason = $"Shard {term.Copy.Shard} has reached its limit of {WatchersMax} watching clients. Retry later.";
        term.Output.Reply(token, ReplyHeader.Refusal(BatchStatus.Overloaded, term.Epoch, reason));
    }

    /// <summary>Answers the polls that have changes or have timed out.</summary>
    public void Answer(Instant now)
    {
        _mayHaveUrgent = false;
        for (int i = _watchers.Count - 1; i >= 0; i--)
        {
            bool isOver = now.MonotonicMs >= _watchers[i].UntilMs;
            if (isOver || HasAnswer(_watchers[i], now))
                Answer(i, now, isOver);
            else
                _mayHaveUrgent |= _watchers[i].IsUrgent;
        }
    }

    /// <summary>Answers the polls that waited only for a proof. A transaction can release its locks without a commit here.</summary>
    public void OnTransactionsAdvanced(Instant now)
    {
        if (_mayHaveUrgent)
            Answer(now);
    }

    public void RefuseAll(string reason)
    {
        foreach (Watcher watcher in _watchers)
            term.Output.Reply(watcher.Token, ReplyHeader.Refusal(BatchStatus.NotPrimary, 0, reason));
        _watchers.Clear();
        _clients.Clear();
    }

    private ChangePoll[] ReadPolls(in BatchBytes request, in RequestHeader header, int operations, ShardKeyCheck? keyCheck)
    {
        if (operations > MaxRequests)
            throw new MalformedException($"The batch has {operations} polls for changes; the limit is {MaxRequests}.");
        bool needsCheck = keyCheck?.BeginBatch(header) ?? false;
        ChangePoll[] questions = new ChangePoll[operations];
        OperationReader reader = new(request.Span, operations);
        for (int i = 0; reader.TryRead(out Operation operation); i++)
        {
            if (operation.Kind != OperationKind.Changes || CacheLease.IsRequest(operation) || operation.Key.Length > term.Options.KeyBytesMax)
                throw new MalformedException("A batch of polls for changes contains another operation or a prefix that is too long.");
            OperationStatus routed = needsCheck
                ? keyCheck!.Check(header.RoutingVersion, Encoding.UTF8.GetString(operation.Keyspace), operation)
                : OperationStatus.Ok;
            questions[i] = new ChangePoll(operation) { Routed = routed };
        }

        return questions;
    }

    private bool HasAnswer(Watcher watcher, Instant now)
    {
        if (Array.Exists(watcher.Polls, static poll => poll.IsRefused || poll.Routed != OperationStatus.Ok))
            return true;
        if (!term.HoldsLease(now) || watcher.Proof?.IsReady(term) == false)
            return false;
        KeyspaceRouting routing = term.Routing();
        bool has = false;
        foreach (ChangePoll poll in watcher.Polls)
            has |= poll.SkipsWait || (!poll.AwaitsRestore(routing) && poll.HasAnswer(term.Copy, term.Committed, term.InSync.Record));
        return has;
    }

    private void Answer(int place, Instant now, bool isOver)
    {
        Watcher watcher = _watchers[place];
        _watchers.RemoveAt(place);
        _clients.Remove(watcher.Client);
        Answer(watcher, now, isOver);
    }

    private void Answer(Watcher watcher, Instant now, bool isOver)
    {
        PooledBuffer reply = PooledBuffer.Rent(ReplyHeader.Length + (watcher.Polls.Length * 32));
        new ReplyHeader(BatchStatus.Ok, term.Epoch, 0, watcher.Polls.Length).Write(reply);
        bool hasPages = term.HoldsLease(now) && (watcher.Proof?.IsReady(term) ?? !isOver);
        foreach (ChangePoll poll in watcher.Polls)
        {
            if (poll.IsRefused)
                BatchRun.AnswerRefused(reply);
            else if (poll.Routed != OperationStatus.Ok)
                new OperationResult { Status = poll.Routed }.Write(reply);
            else if (!hasPages || reply.Length > AnswersBytesMax || poll.AwaitsRestore(term.Routing()))
                poll.AnswerNothing(reply);
            else
                poll.Answer(term.Copy, term.Committed, term.InSync.Record, now, reply);
        }

        term.Output.Reply(watcher.Token, reply);
    }

    /// <summary>A client's held long polls.</summary>
    private sealed record Watcher(object Token, ulong Client, long UntilMs, ChangePoll[] Polls, FreshnessProof? Proof)
    {
        public bool IsUrgent { get; } = Array.Exists(Polls, static poll => poll.SkipsWait);
    }
}
