using System.Buffers.Text;
using System.Text.Unicode;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Replication.Sessions;
using Grid.Replication.Stores;
using Grid.Replication.Time;
using Grid.Storage;

namespace Grid.Replication.Primary.Execution;

/// <content>Executes write operations. The primary evaluates each one and logs only its effect.</content>
internal sealed partial class BatchExecutor
{
    private const int KeyspaceNameBytesMax = 256;

    /// <summary>A thousand years.</summary>
    public const long TimeToLiveMsMax = 1000L * 366 * 24 * 3600 * 1000;

    private void ExecuteWrite(ref BatchRun run, PrimaryKeyspace? keyspace, BackedShard? backing, in Operation operation)
    {
        run.MeansToWrite = true;
        OperationStatus problem = CheckWritable(ref run, keyspace, operation);
        if (problem != OperationStatus.Ok)
        {
            run.LacksReplicas |= problem == OperationStatus.NotEnoughReplicas;
            run.MustWait = problem == OperationStatus.Overloaded && !run.IsOverdue && _logStall.MayWait(run.Now);
            if (!run.MustWait)
                run.Answer(problem);
            return;
        }

        if (run.Durability == WriteDurability.Persisted)
        {
            if (run.DiskProblem is { } reason)
            {
                run.AnswerNotOnDisk(reason);
                return;
            }

            run.NeedsDisks = true;
        }

        if (operation.Kind == OperationKind.WriteCommand)
        {
            Commands.Execute(ref run, keyspace, operation);
            return;
        }

        if (backing?.WritesThrough(operation) is true)
        {
            ExecuteAsCommand(ref run, keyspace, operation);
            return;
        }

        bool creates = operation.Kind is OperationKind.Set or OperationKind.Increment;
        if (creates && run.Unique is not null && TryExecuteConstrained(ref run, keyspace, operation))
            return;
        if (keyspace is null && creates && !_term.TryReserve(Mutation.LengthMax(KeyspaceNameBytesMax, 0) + Mutation.LengthMax(0, 0), out _))
        {
            run.AnswerNoMemory();
            return;
        }

        keyspace ??= creates ? Keyspaces.CreateKeyspace(operation.Keyspace) : null;
        if (keyspace is null)
        {
            if (_term.Committed < _term.EpochStart)
                run.Observe(_term.EpochStart);
            if (creates)
                run.Answer(OperationStatus.Overloaded, number: _term.Options.KeyspacesMax);
            else
                run.Answer(operation.Kind == OperationKind.Clear ? OperationStatus.Ok : OperationStatus.NotFound);
            return;
        }

        ulong hash = KeyHash.Compute(operation.Key);
        if (operation.Kind != OperationKind.Clear)
            _term.Copy.Sampler.Note(keyspace.Data.Name, operation.Key, hash, operation.Value.Length, run.Now.MonotonicMs);
        switch (operation.Kind)
        {
            case OperationKind.Set:
                ExecuteSet(ref run, keyspace, hash, operation);
                break;
            case OperationKind.Delete:
                ExecuteDelete(ref run, keyspace, hash, operation);
                break;
            case OperationKind.Expire:
                ExecuteExpire(ref run, keyspace, hash, operation);
                break;
            case OperationKind.Increment:
                ExecuteIncrement(ref run, keyspace, hash, operation);
                break;
            case OperationKind.Clear:
                ExecuteClear(ref run, keyspace, operation);
                break;
        }
    }

    /// <summary>Returns the status with which to reject a write before applying it, or <see cref="OperationStatus.Ok"/>.</summary>
    private OperationStatus CheckWritable(ref BatchRun run, PrimaryKeyspace? keyspace, in Operation operation)
    {
        bool keyless = operation.Kind == OperationKind.Clear;
        if (operation.Key.Length > _term.Options.KeyBytesMax || operation.Value.Length > _term.Options.ValueBytesMax)
            return OperationStatus.Invalid;
        if (operation.Key.IsEmpty && !keyless)
            return OperationStatus.Invalid;
        if (keyspace is null && (operation.Keyspace.Length > KeyspaceNameBytesMax || !Utf8.IsValid(operation.Keyspace)))
            return OperationStatus.Invalid;
        if (_term.LogEnd >= EntryVersion.OffsetMax || operation.TimeToLiveMs > TimeToLiveMsMax)
            return OperationStatus.Invalid;
        if (run.Durability != WriteDurability.Primary && !(run.EnoughToWrite ??= _admission.EnoughToWrite(run.Now)))
            return OperationStatus.NotEnoughReplicas;
        return _admission.HasCapacity(run.Now) ? OperationStatus.Ok : OperationStatus.Overloaded;
    }

    private void ExecuteSet(ref BatchRun run, PrimaryKeyspace keyspace, ulong hash, in Operation operation)
    {
        bool keepExpiry = operation.Flags.HasFlag(OperationFlags.KeepExpiry);
        long expiry = operation.TimeToLiveMs == 0 || operation.Flags.HasFlag(OperationFlags.ExpiresAt)
            ? run.Now.FromWall(operation.TimeToLiveMs)
            : run.Now.UnixMs + operation.TimeToLiveMs;
        bool found = false;
        if (operation.Condition != WriteCondition.None || keepExpiry)
        {
            found = TryFind(ref run, keyspace, operation.Key, hash, out EntryView entry);
            if (!Holds(operation, found, entry.Version))
            {
                bool showIt = found && operation.Flags.HasFlag(OperationFlags.ReturnExisting);
                if (showIt && run.IsWrongType(entry.Type))
                    return;
                new OperationResult
                {
                    Status = OperationStatus.ConditionFailed,
                    HasValue = showIt,
                    Value = showIt ? entry.Value : default,
                    Version = entry.Version,
                    ExpiryUnixMs = run.Now.ToWall(entry.ExpiryUnixMs),
                }.Write(run.Reply);
                return;
            }

            if (keepExpiry && expiry == 0)
                expiry = entry.ExpiryUnixMs;
        }

        if (expiry == 0 && !(keepExpiry && found))
            expiry = DefaultExpiry(keyspace, run.Now);
        if (!Limits.MayGrow(ref run, keyspace, hash, operation.Key, operation.Value.Length, expiry))
            return;
        if (!TryRemember(ref run, keyspace, hash, operation, out MutationOrigin origin))
            return;
        long offset = Entries.AppendSet(keyspace, operation.Key, hash, operation.Value, expiry, origin);
        if (run.IsRefused(offset))
            return;

        run.Wrote(offset);
        run.Answer(OperationStatus.Ok, EntryVersion.Pack(_term.Epoch, offset), expiry);
    }

    private void ExecuteDelete(ref BatchRun run, PrimaryKeyspace keyspace, ulong hash, in Operation operation)
    {
        if (!MayChange(ref run, keyspace, hash, operation) || !TryRemember(ref run, keyspace, hash, operation, out MutationOrigin origin))
            return;
        long offset = Entries.AppendDelete(keyspace, operation.Key, hash, origin);
        if (run.IsRefused(offset))
            return;

        run.Wrote(offset);
        run.Answer(OperationStatus.Ok);
    }

    private void ExecuteExpire(ref BatchRun run, PrimaryKeyspace keyspace, ulong hash, in Operation operation)
    {
        if (!MayChange(ref run, keyspace, hash, operation) || !TryRemember(ref run, keyspace, hash, operation, out MutationOrigin origin))
            return;
        long expiry = operation.TimeToLiveMs > 0 ? run.Now.UnixMs + operation.TimeToLiveMs : 0;
        long offset = Entries.AppendExpire(keyspace, operation.Key, hash, expiry, origin);
        if (run.IsRefused(offset))
            return;

        ulong version = EntryVersion.Pack(_term.Epoch, offset);
        keyspace.Data.Touch(hash);
        _sessions.Remember(origin, keyspace, hash, offset);
        run.Wrote(offset);
        run.Answer(OperationStatus.Ok, version, expiry);
    }

    /// <summary>Returns whether the entry exists and satisfies the operation's condition. Otherwise writes the failure result.</summary>
    private bool MayChange(ref BatchRun run, PrimaryKeyspace keyspace, ulong hash, in Operation operation)
    {
        if (!TryFind(ref run, keyspace, operation.Key, hash, out EntryView entry))
            run.Answer(OperationStatus.NotFound);
        else if (!Holds(operation, found: true, entry.Version))
            run.Answer(OperationStatus.ConditionFailed, entry.Version, entry.ExpiryUnixMs);
        else
            return true;
        return false;
    }

    private void ExecuteIncrement(ref BatchRun run, PrimaryKeyspace keyspace, ulong hash, in Operation operation)
    {
        long counter = 0;
        bool found = TryFind(ref run, keyspace, operation.Key, hash, out EntryView entry);
        if (found && run.IsWrongType(entry.Type))
            return;
        if (found
            && (!Utf8Parser.TryParse(entry.Value, out counter, out int read) || read != entry.Value.Length))
        {
            run.Answer(OperationStatus.NotANumber, entry.Version, entry.ExpiryUnixMs);
            return;
        }

        if (operation.Delta > 0 ? counter > long.MaxValue - operation.Delta : counter < long.MinValue - operation.Delta)
        {
            run.Answer(OperationStatus.Overflow, entry.Version, entry.ExpiryUnixMs);
            return;
        }

        counter += operation.Delta;
        long expiry = operation.TimeToLiveMs > 0 ? run.Now.UnixMs + operation.TimeToLiveMs : DefaultExpiry(keyspace, run.Now);
        if (found && operation.Flags.HasFlag(OperationFlags.KeepExpiry))
            expiry = entry.ExpiryUnixMs;
        Span<byte> digits = stackalloc byte[20];
        Utf8Formatter.TryFormat(counter, digits, out int length);
        if (!Limits.MayGrow(ref run, keyspace, hash, operation.Key, length, expiry))
            return;
        if (!TryRemember(ref run, keyspace, hash, operation, out MutationOrigin origin))
            return;
        long offset = Entries.AppendSet(keyspace, operation.Key, hash, digits[..length], expiry, origin, counter);
        if (run.IsRefused(offset))
            return;

        run.Wrote(offset);
        run.Answer(OperationStatus.Ok, EntryVersion.Pack(_term.Epoch, offset), expiry, counter);
    }

    private void ExecuteClear(ref BatchRun run, PrimaryKeyspace keyspace, in Operation operation)
    {
        run.Observe(_term.LogEnd);
        if (!TryRemember(ref run, keyspace, hash: 0, operation, out MutationOrigin origin))
            return;
        long offset = Entries.AppendClear(keyspace, origin, out long entries);
        if (run.IsRefused(offset))
            return;

        run.Wrote(offset);
        run.Answer(OperationStatus.Ok, number: entries);
    }

    private bool TryRemember(ref BatchRun run, PrimaryKeyspace keyspace, ulong hash, in Operation operation, out MutationOrigin origin) =>
        _sessions.TryRemember(ref run, keyspace, OperationKeys.Of(operation, hash), out origin);

    /// <summary>Returns the expiry time for an entry written without one, or 0 if it never expires.</summary>
    private static long DefaultExpiry(PrimaryKeyspace keyspace, Instant now) =>
        keyspace.Bounds is { TimeToLiveMs: > 0 and var timeToLive } ? now.UnixMs + timeToLive : 0;

    private static bool Holds(in Operation operation, bool found, ulong version) => operation.Condition switch
    {
        WriteCondition.None => true,
        WriteCondition.IfAbsent => !found,
        WriteCondition.IfPresent => found,
        _ => found && version == operation.Version,
    };
}
