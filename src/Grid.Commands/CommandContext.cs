using System.Text;
using Grid.Commands.Batches;
using Grid.Commands.HyperLogLogs;
using Grid.Commands.Transactions;
using Grid.Commands.Unique;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;
using Grid.Formats.Operations;

namespace Grid.Commands;

/// <summary>Runs commands in a transaction, and gives their handlers access to keys, the reply and other commands.</summary>
/// <remarks>Reusable and not thread-safe.</remarks>
internal sealed partial class CommandContext(Transaction transaction) : IWorkObserver
{
    private const int MaxKeyspaceNameBytes = 256;

    /// <summary>A call that announces this much work at once does not start it on a shared thread.</summary>
    private const int LongWorkSteps = 1 << 16;

    /// <summary>A clock that is this far behind the last timestamp has been set back, and the timestamps follow it.</summary>
    private const long MaxTimestampLeadUs = 1_000_000;

    private readonly CallMemory _memory = new();
    private CommandCall _call;
    private int _depth;
    private int _commands;
    private ulong _random;
    private ulong _firstRandom;
    private long _timestampUs;
    private LimitExemption? _exemption;

    /// <summary>Whether user code is running without the shard's lock.</summary>
    private bool _isOutsideShard;
    private bool _hasExitedShard;

    public Transaction Transaction => transaction;

    /// <summary>Whether the evaluation has missed something that the call's first fetch did not include.</summary>
    public bool NeedsSecondFetch => transaction.Remote is { IsComplete: false, RoundsOfAttempt: 1 };

    public EstimateCache Estimates => field ??= new EstimateCache();

    /// <summary>The keyspace of the current command.</summary>
    public string Keyspace { get; private set; } = "";

    /// <inheritdoc cref="CommandCall.Principal"/>
    public ulong Principal => _call.Principal;

    /// <inheritdoc cref="CommandHost.RedisKeyspaceOf"/>
    public string? RedisKeyspace => _call.Host.RedisKeyspaceOf(_call.Principal);

    /// <summary>Opens the keys of the current command if they name their keyspaces. Otherwise null.</summary>
    public AcrossCommand? Across { get; set; }

    /// <summary>Receives the reply of the current command.</summary>
    public RespWriter Reply { get; private set; }

    /// <summary>Whether the last call failed only for lack of a unique index or a script's text, so that it can succeed later.</summary>
    public bool AwaitsRetry { get; private set; }

    /// <summary>Makes the shard repeat such calls before its next tick. Any thread can call it.</summary>
    public Action Wake { get; init; } = static () => { };

    /// <summary>How far the changes of the last call may exceed a memory limit.</summary>
    public LimitExemption Exemption => _exemption ?? LimitExemption.None;

    /// <summary>Whether the last call ended only to free its thread. Its reply means nothing, and it must run again.</summary>
    public bool HasYielded { get; private set; }

    /// <summary>Whether the current command is neither nested nor one of a sequence.</summary>
    public bool IsWholeCall => _depth == 1 && !_call.IsSequence;

    /// <summary>A number that changes with each <see cref="NextRandom"/>.</summary>
    public ulong RandomState => _random;

    /// <inheritdoc cref="Transaction.NowMs"/>
    public long NowMs => transaction.NowMs;

    /// <summary>Runs a call. If it fails for any reason, the reply is an error and the transaction has no changes.</summary>
    /// <param name="call">The origin of the call.</param>
    /// <param name="command">The encoded command.</param>
    /// <param name="reply">An empty destination for the reply.</param>
    /// <param name="seed">Varies the random choices.</param>
    public void Run(in CommandCall call, ReadOnlySpan<byte> command, RespWriter reply, long seed)
    {
        (_call, Keyspace, _commands) = (call, call.Keyspace, 0);
        _exemption = null;
        AwaitsRetry = false;
        (transaction.Limits, HasYielded) = (call.Host.Limits(), false);
        _firstRandom = _random = transaction.Remote?.Seed ?? _random + (ulong)seed;
        transaction.Work.Observer = this;
        try
        {
            // The commands of another server's log can't be refused.
            using CallMemory.Scope memory = _memory.Begin(transaction.IsReplay ? null : call.Host.Memory);
            transaction.Events = transaction.NeedsEvents ? new EventRecorder() : null;
            transaction.Remote?.BeginEvaluation();
            if (transaction.Remote?.Scouts.FindScout() is { } scout)
                Resume(scout);
            else if (call.IsSequence)
                CallSequence(command, reply);
            else
                Call(call.Keyspace, command, reply);
            if (transaction.Fence.HasFollowedKeyspaces)
                transaction.DemandUnchanged();
            if (transaction is { UniqueIndexes: { } unique, WrittenBytes: > 0 } && !HasYielded)
                UniqueCheck.Run(this, unique);
            if (transaction.Remote is not null)
                EndRemoteEvaluation(reply.Buffer.Length);
            if (transaction.HasChanges)
                transaction.CountWrite(reply.Buffer.Length);
            CheckMemoryForResult(reply.Buffer.Length);
        }
        catch (Exception failure)
        {
            // Evaluation has not changed the store, so even a bug or a lack of memory cannot have corrupted it.
            transaction.Rollback();
            reply.Buffer.Truncate(0);
            reply.Error(Describe(failure));
        }
        finally
        {
            // The next call checks the time first, unless this one is known to have been short.
            if (_hasExitedShard || transaction.HasScanned)
                transaction.Work.RequestProgress();
            (transaction.Work.Observer, transaction.Events, _hasExitedShard) = (null, null, false);
            transaction.EndEvaluation();
            if (HasYielded)
                call.Host.Thread.OnYielded();
            else
                transaction.Remote?.EndEvaluation();
        }
    }

    /// <summary>Runs a nested command.</summary>
    /// <exception cref="CommandException">The command failed. Its reply and its writes may be incomplete, so the call must fail too.</exception>
    public void Call(string keyspace, ReadOnlySpan<byte> command, RespWriter reply)
    {
        if (!_isOutsideShard)
        {
            CallInShard(keyspace, command, reply);
            return;
        }

        try
        {
            EndUserCode();
            CallInShard(keyspace, command, reply);
        }
        finally
        {
            BeginUserCode();
        }
    }

    /// <summary>Runs a nested command, and writes its error as its reply if it fails without having written.</summary>
    /// <remarks>A void evaluation also continues after a write, so that one fetch has the keys of the later commands.</remarks>
    /// <returns>Whether the command succeeded.</returns>
    /// <exception cref="CommandException">The command failed in a way that must end the call.</exception>
    public bool TryCall(string keyspace, ReadOnlySpan<byte> command, RespWriter reply)
    {
        (int replyStart, long written) = (reply.Buffer.Length, transaction.WrittenBytes);
        try
        {
            Call(keyspace, command, reply);
            return true;
        }
        catch (CommandException error) when (!error.IsFatal && (transaction.WrittenBytes == written || transaction.IsVoid))
        {
            reply.Buffer.Truncate(replyStart);
            reply.Error(error.Message);
            return false;
        }
    }

    /// <summary>Like <see cref="TryCall"/>, for a command that must not use the reserved memory of the call's other commands.</summary>
    /// <remarks>The call keeps the lowest <see cref="Exemption"/> of those that have written.</remarks>
    public void CallUnrelated(string keyspace, ReadOnlySpan<byte> command, RespWriter reply)
    {
        LimitExemption? others = _exemption;
        long written = transaction.WrittenBytes;
        _exemption = null;
        TryCall(keyspace, command, reply);
        _exemption = transaction.WrittenBytes == written || others < Exemption ? others : Exemption;
    }

    /// <summary>Ends the call if it has kept a shared thread for too long. A handler that computes for long calls this regularly.</summary>
    /// <exception cref="CommandException">The call must run again.</exception>
    public void YieldIfNeeded()
    {
        if (_call.Host.Thread is { IsShared: true, IsSliceOver: true })
            throw Yield();
    }

    /// <summary>Like <see cref="YieldIfShared"/>, for a handler that cannot simply return.</summary>
    /// <exception cref="CommandException">The call must run again.</exception>
    public void LeaveSharedThread()
    {
        if (_call.Host.Thread.IsShared)
            throw Yield();
    }

    /// <summary>Ends the call if its thread is shared. A handler that can block calls this first, and returns if the result is true.</summary>
    /// <exception cref="CommandException">The command is nested, and the whole call must run again.</exception>
    public bool YieldIfShared()
    {
        if (!_call.Host.Thread.IsShared)
            return false;

        // An exception would cost more than a typical procedure.
        return _depth == 1 ? HasYielded = true : throw Yield();
    }

    /// <summary>
    /// Releases the shard's lock until <see cref="EndUserCode"/>, unless the thread is shared. In the meantime, the handler can reach the
    /// store only through nested commands.
    /// </summary>
    public void BeginUserCode()
    {
        if (_call.Host.Thread.IsShared)
            return;
        _isOutsideShard = _hasExitedShard = true;

        // The host can run the shard's upkeep on this thread, which must not fail because of the call.
        using (CallMemory.Pause())
            _call.Host.Thread.ExitShard();
    }

    /// <summary>Takes the shard's lock again. Call this in a finally block.</summary>
    /// <exception cref="CommandException">The transaction was aborted.</exception>
    public void EndUserCode()
    {
        if (!_isOutsideShard)
            return;
        using (CallMemory.Pause())
            _call.Host.Thread.EnterShard();
        _isOutsideShard = false;
        if (transaction.IsAborted)
            throw new CommandException("TRYAGAIN The shard lost its primary during the call") { IsFatal = true };
    }

    /// <summary>Returns the entry for a key of the current keyspace.</summary>
    public Entry Open(ReadOnlySpan<byte> key) => Across is null ? transaction.Open(Keyspace, key) : Across.Open(key);

    /// <summary>Returns the command that some arguments name.</summary>
    /// <exception cref="CommandException">The command is unknown, or has the wrong number of arguments.</exception>
    public CommandSpec Find(CommandArguments arguments)
    {
        CommandSpec spec = _call.Host.Commands().Find(arguments[0])
            ?? throw new CommandException($"ERR unknown command '{CommandException.Quote(arguments[0])}'");
        return spec.Accepts(arguments.Count) ? spec : throw CommandException.WrongArity(spec.Name);
    }

    /// <summary>Makes the first fetch of a call include the keys that a script declares, so that it need not discover them one by one.</summary>
    /// <returns>Whether the evaluation is void, so that running the script is a waste.</returns>
    public bool Prefetch(CommandArguments keys, int count)
    {
        if (transaction.Remote is { HasFetched: true })
            return false;
        for (int i = 0; i < count; i++)
            transaction.Prefetch(Keyspace, keys[i]);
        return transaction.IsVoid;
    }

    /// <summary>Makes the next fetch include a key of the current keyspace.</summary>
    public void Prefetch(ReadOnlySpan<byte> key) => transaction.Prefetch(Keyspace, key);

    /// <summary>Ends a void evaluation. A handler calls this before it gives a reply to code that must not see a guess.</summary>
    /// <exception cref="CommandException">The call must run again after a fetch.</exception>
    public void EndIfVoid()
    {
        if (transaction.IsVoid || transaction.Misses is not null)
            throw CommandException.NotFetched();
    }

    /// <summary>Checks a keyspace's name and the caller's permissions on it. The engine does this for each command's own keyspace.</summary>
    public void Demand(string keyspace, KeyAccess access)
    {
        if (keyspace.Length == 0 || keyspace[0] == 0 || IsTooLong(keyspace))
            throw new CommandException("ERR invalid keyspace name");
        if (_call.Principal != 0 && (access & ~_call.Host.Permissions(_call.Principal, keyspace)) is not KeyAccess.None and var missing)
        {
            _call.Host.OnDenied(_call.Principal, keyspace, missing);
            throw new CommandException($"NOPERM This user lacks the grant '{keyspace}={missing.ToGrantText()}'");
        }

        if ((access & KeyAccess.Scan) != 0 && transaction.FindBacked(keyspace) is { AllowsScans: false })
            throw new CommandException(BackedKeyspace.ScanError(keyspace));
        if (transaction.Fence.HasFollowedKeyspaces)
        {
            bool reads = (access & KeyAccess.Scan) != 0 || ((access & KeyAccess.Read) != 0 && !transaction.Fence.AllowsKeyReads(keyspace));
            bool writes = (access & (KeyAccess.Write | KeyAccess.Delete)) != 0;
            transaction.Fence.DemandAccess(keyspace, reads, writes);
        }
    }

    /// <summary>Returns whether the caller has permissions on a keyspace, without auditing a denial.</summary>
    public bool IsPermitted(string keyspace, KeyAccess access) =>
        _call.Principal == 0 || (access & ~_call.Host.Permissions(_call.Principal, keyspace)) == KeyAccess.None;

    /// <summary>Returns whether the caller may write or delete keys of a keyspace.</summary>
    public bool MayChange(string keyspace) =>
        _call.Principal == 0 || (_call.Host.Permissions(_call.Principal, keyspace) & (KeyAccess.Write | KeyAccess.Delete)) != 0;

    /// <summary>Returns the error that ends a call until background work is done. The primary runs the call again for a while.</summary>
    public CommandException AwaitRetry(string reason)
    {
        AwaitsRetry = true;
        return new CommandException($"TRYAGAIN {reason}. Retry the write") { IsFatal = true };
    }

    /// <summary>Parses a stored counter. Redis clients get the rules of Redis, and .NET clients those of their other increments.</summary>
    public bool TryParseCounter(ReadOnlySpan<byte> text, out long number) =>
        _call.HasLenientIntegers ? NumberText.TryParseLeniently(text, out number) : NumberText.TryParse(text, out number);

    /// <summary>Returns <see cref="NowMs"/> in microseconds, raised above the last result, since scripts use it as a unique name.</summary>
    public long NextTimestamp()
    {
        long nowUs = NowMs * 1000;
        _timestampUs = _timestampUs - nowUs is >= 0 and < MaxTimestampLeadUs ? _timestampUs + 1 : nowUs;
        return transaction.Remote?.PinTimestamp(_timestampUs) ?? _timestampUs;
    }

    /// <summary>Returns a pseudorandom number from 0 up to, but not including, <paramref name="bound"/>.</summary>
    public long NextRandom(long bound)
    {
        // SplitMix64.
        ulong bits = _random += 0x9E3779B97F4A7C15;
        bits = (bits ^ (bits >> 30)) * 0xBF58476D1CE4E5B9;
        bits = (bits ^ (bits >> 27)) * 0x94D049BB133111EB;
        return (long)Math.BigMul(bits ^ (bits >> 31), (ulong)bound, out _);
    }

    /// <summary>A long call leaves a shared thread. On a worker it lets the shard's upkeep run, and other steps between two calls.</summary>
    void IWorkObserver.OnProgress(long nextSteps)
    {
        CallMemory.Check();
        ICallThread thread = _call.Host.Thread;
        if (thread.IsShared || _depth == 0)
        {
            if (nextSteps >= LongWorkSteps || thread.IsSliceOver)
                throw Yield();
            return;
        }

        BeginUserCode();
        EndUserCode();
    }

    RemoteView IWorkObserver.CreateRemoteView() => new(_firstRandom) { Memory = _call.Host.Memory, IsReadOnly = transaction.IsReadOnly };

    /// <summary>The result is copied to the log or the client. The next fetch of a void evaluation can add as much as it has fetched.</summary>
    private void CheckMemoryForResult(int replyBytes) => CallMemory.Check(transaction.Remote is { IsComplete: false } remote
        ? remote.FetchedBytes
        : Math.Max(replyBytes, transaction.WrittenBytes));

    private void EndRemoteEvaluation(int replyBytes)
    {
        transaction.Exemption = Exemption;
        if (transaction.Remote!.IsComplete)
            transaction.CheckRemoteLimits(replyBytes);
        else
            transaction.Rollback();
    }

    private CommandException Yield()
    {
        HasYielded = true;
        return new CommandException("TRYAGAIN The call must run on another thread") { IsFatal = true };
    }

    /// <summary>A character has at most three bytes, so a short name needs no count.</summary>
    private static bool IsTooLong(string keyspace) =>
        keyspace.Length > MaxKeyspaceNameBytes / 3 && Encoding.UTF8.GetByteCount(keyspace) > MaxKeyspaceNameBytes;

    /// <summary>Returns the error reply for an exception that has ended a call.</summary>
    public static string Describe(Exception failure) => failure switch
    {
        CommandException => failure.Message,
        ReplyTooLargeException => $"LIMIT a reply can have at most {RespWriter.MaxReplyBytes >> 20} MiB; read the collection in ranges",
        CallMemoryException => $"OOM {failure.Message}",
        OutOfMemoryException => "OOM the silo has no memory left for this command",
        MalformedException => $"ERR the command is malformed: {failure.Message}",
        _ => $"ERR internal error ({failure.GetType().Name}): {failure.Message}",
    };
}
