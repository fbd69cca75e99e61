using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Replication.Fetching;
using Grid.Replication.Primary;
using Grid.Replication.Primary.Execution;

namespace Grid.Replication.Transactions;

/// <summary>A batch that has continued past calls that cross shards. Its reply has a gap for each of them until all have ended.</summary>
internal sealed class OpenBatch
{
    private const int MaxDuplicates = 16;

    /// <summary>The batch's state after its last operation.</summary>
    public BatchRun Run;

    private readonly List<(int Position, CrossShardCall Call)> _calls = [];
    private List<DuplicateBatch>? _duplicates;
    private int _running;

    /// <summary>The request's token, or null while the batch executes and after it has been answered.</summary>
    public object? Token { get; private set; }

    /// <summary>Whether a call may have taken effect.</summary>
    public bool Writes { get; set; }

    /// <summary>The size of the replies that the calls have or are about to commit.</summary>
    public long ReplyBytes { get; set; }

    /// <summary>Whether the reply can be assembled.</summary>
    public bool IsComplete => _running == 0 && Token is not null;

    /// <summary>Adds a call whose result belongs at a position of the reply.</summary>
    public void Add(CrossShardCall call, int position)
    {
        _calls.Add((position, call));
        _running++;
    }

    public void OnCallEnded() => _running--;

    /// <summary>Takes over the batch after its last operation.</summary>
    public void Close(object token, in BatchRun run) => (Token, Run) = (token, run);

    /// <summary>Holds a duplicate until <see cref="RejectDuplicates"/>. Returns false if the batch is not closed, or has too many.</summary>
    public bool TryHold(DuplicateBatch duplicate)
    {
        if (Token is null || _duplicates?.Count == MaxDuplicates)
            return false;
        (_duplicates ??= []).Add(duplicate);
        return true;
    }

    /// <summary>Rejects the duplicates, after the batch's own reply.</summary>
    public void RejectDuplicates(PrimaryTerm term)
    {
        for (int i = 0; i < _duplicates?.Count; i++)
            _duplicates[i].Reject(term);
    }

    /// <summary>Returns the complete reply, and adds what the results depend on to <see cref="Run"/>.</summary>
    public PooledBuffer Assemble(PrimaryTerm term)
    {
        PooledBuffer reply = PooledBuffer.Rent(Run.Reply.Length + _calls.Sum(static gap => gap.Call.Run.Reply.Length));
        int copied = 0;
        foreach ((int position, CrossShardCall call) in _calls)
        {
            ref BatchRun result = ref call.Run;
            OperationKind kind = result.PlainWrite ?? call.Kind;
            reply.Write(Run.Reply.Span[copied..position]);
            reply.Write(result.Reply.Span);
            copied = position;
            if (!Obstacle.IsDeferralAt(result.Reply.Span))
                term.Output.CountOperations(Token!, term.Copy.Store.Find(call.Keyspace), kind, (OperationStatus)result.Reply.Span[0], 1);
            result.Reply.Release();
            Run.Observe(result.Observed);
            Run.Writes |= result.Writes;
            Run.NeedsJournal |= result.Writes;
            Run.NeedsDisks |= result.NeedsDisks;
            Run.LacksReplicas |= result.LacksReplicas;
        }

        reply.Write(Run.Reply.Span[copied..]);
        Run.Reply.Release();

        // A write that has committed proves the term only for the reads before it.
        Run.Appended = false;
        return reply;
    }

    /// <summary>Rejects the batch at the end of the term, unless it has been answered or is still waiting to execute.</summary>
    public void Refuse(PrimaryTerm term, string reason)
    {
        if (Token is not { } token)
            return;
        Token = null;
        Run.Reply.Release();
        term.Output.Reply(token, ReplyHeader.Refusal(Run.MayBeApplied ? BatchStatus.Indeterminate : BatchStatus.NotPrimary, 0, reason));
        RejectDuplicates(term);
    }
}
