using System.Runtime.CompilerServices;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;
using Grid.Formats.Operations;
using Grid.Node.Primaries;
using Grid.Node.Telemetry;
using Grid.Replication.Copies;
using Grid.Replication.Primary;
using Grid.Replication.Time;
using Grid.Resp.Sessions;
using Grid.Silo.Telemetry;
using Grid.Storage;

namespace Grid.Resp.Data;

/// <summary>Returns whether the port has a call for a shard that a direct command on a keyspace could overtake.</summary>
internal delegate bool HasCallsFor(string keyspace, int shard);

/// <summary>Executes the commands of a <see cref="DirectWindow"/> in order, after prefetching their entries.</summary>
/// <remarks>A get takes no lock. Other consecutive commands for one shard share a step of its host. Reusable and not thread-safe.</remarks>
internal sealed class DirectRun
{
    /// <summary>The size of the replies from which the remaining commands are declined.</summary>
    private const int MaxReplyBytes = 4 << 20;

    private readonly Target[] _targets = new Target[DirectWindow.MaxCount];
    private readonly ReusableBuffer _result = new();
    private LocalShards _shards = null!;
    private ReplicaReads _replicas = null!;
    private DirectWindow _window = null!;
    private BackedKeyspace? _backed;
    private RespWriter _replies;

    /// <summary>The number of commands that have a reply or were skipped.</summary>
    private int _answered;

    /// <summary>The number of further commands that a primary has started without reporting an outcome.</summary>
    private int _unconfirmed;

    /// <summary>Whether a step has run, which may have created a keyspace since the targets were found.</summary>
    private bool _hasStepped;

    /// <summary>Has a bit for each shard, modulo 64, with a get that was skipped.</summary>
    private ulong _skippedShards;

    private bool HasMore => _answered < _window.Commands.Length && _replies.Buffer.Length < MaxReplyBytes;

    /// <inheritdoc cref="ILocalPrimaries.Execute"/>
    public int Execute(
        LocalShards shards, ReplicaReads replicas, HasCallsFor hasCalls, KeyspaceRouting routing, DirectWindow window, RespWriter replies,
        Instant now)
    {
        _shards = shards;
        _replicas = replicas;
        _backed = routing.FindBacked(window.Keyspace);
        _window = window;
        _replies = replies;
        Locate(now);
        while (HasMore)
        {
            ref readonly Target target = ref _targets[_answered];
            if (window.Commands[_answered].Kind != OperationKind.Get)
            {
                if (target.Host is null || WouldOvertake(hasCalls) || !TryStep(target.Host, now))
                    break;
            }
            else if (target.Read.Copy is null || WouldOvertake(hasCalls) || !TryGet(now))
            {
                SkipGet();
            }
        }

        while (_unconfirmed > 0)
        {
            _unconfirmed--;
            NoteReply(replies.Buffer.Length, OperationStatus.Indeterminate);
            replies.Error("INDETERMINATE The shard could not confirm the command, which may have taken effect. Read the key before you retry");
        }

        return _answered;
    }

    /// <summary>Adds the answered commands to a tally.</summary>
    public void AddTo(ref BatchTally tally, OperationMeter meter)
    {
        ReadOnlySpan<DirectCommand> commands = _window.Commands[.._answered];
        OperationTally tallied = meter.TallyOf(_window.Keyspace);
        for (int start = 0, end = 1; start < commands.Length; start = end++)
        {
            OperationKind kind = commands[start].Kind;
            OperationStatus status = _targets[start].Status;
            while (end < commands.Length && commands[end].Kind == kind && _targets[end].Status == status)
                end++;
            if (status != DirectReadReader.Declined)
                tally.Add(new BatchTally.Group(tallied, kind, status, end - start));
        }
    }

    /// <summary>Prepares for the next window. An idle thread must not keep a dropped copy alive.</summary>
    public void Clear()
    {
        _targets.AsSpan(0, _window.Commands.Length).Clear();
        _result.Clear();
        _shards = null!;
        _replicas = null!;
        _answered = _unconfirmed = 0;
        _skippedShards = 0;
        _hasStepped = false;
    }

    /// <summary>
    /// Returns whether the next command could overtake a call of its connection, or a write of another, whose writes it would then see out
    /// of order.
    /// </summary>
    private bool WouldOvertake(HasCallsFor hasCalls)
    {
        ref readonly DirectCommand command = ref _window.Commands[_answered];
        ulong followedShards = command.Kind == OperationKind.Get ? 1UL << command.Shard : ulong.MaxValue;
        return (_skippedShards & followedShards) != 0
            || ((_window.FollowsCalls || _window.UnorderedWriters.Exist) && hasCalls(_window.Keyspace, command.Shard));
    }

    private void SkipGet()
    {
        ref DirectCommand command = ref _window.Commands[_answered];
        command.IsCall = true;
        _skippedShards |= 1UL << command.Shard;
        NoteReply(_replies.Buffer.Length, DirectReadReader.Declined);
    }

    private void Locate(Instant now)
    {
        ReadOnlySpan<DirectCommand> commands = _window.Commands;
        Span<Target> targets = _targets.AsSpan(0, commands.Length);
        for (int i = 0; i < commands.Length; i++)
        {
            ref Target target = ref targets[i];
            if (commands[i].ContinuesSequence)
            {
                target.Host = targets[i - 1].Host;
                continue;
            }

            bool isGet = commands[i].Kind == OperationKind.Get;
            ReplicaReads replicas = isGet ? _replicas : ReplicaReads.None;
            if (!DirectTarget.TryBegin(_shards, replicas, commands[i].Shard, _window.Keyspace, now, out target.Read) || isGet)
                continue;
            target.Host = _shards.Find(commands[i].Shard);
            if (commands[i].Kind == OperationKind.Set)
                target.Read.Copy!.Log.PrefetchEnd(commands[i].End - commands[i].Start);
        }

        if (targets.Length > 1)
            Prefetch(commands, targets);
    }

    /// <summary>Keep these loops short: the CPU overlaps address translations only if they are close together.</summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    private static void Prefetch(ReadOnlySpan<DirectCommand> commands, ReadOnlySpan<Target> targets)
    {
        for (int i = 0; i < targets.Length; i++)
            targets[i].Read.Keyspace?.PrefetchSlotsShared(new ReadOnlySpan<ulong>(in commands[i].Hash));
        for (int i = 0; i < targets.Length; i++)
            targets[i].Read.Keyspace?.PrefetchRecordsShared(new ReadOnlySpan<ulong>(in commands[i].Hash));
    }

    private bool TryGet(Instant now)
    {
        ref DirectTarget target = ref _targets[_answered].Read;
        ref readonly DirectCommand command = ref _window.Commands[_answered];
        if (_hasStepped && !DirectTarget.TryBegin(_shards, _replicas, command.Shard, _window.Keyspace, now, out target))
            return false;
        ReadOnlySpan<byte> key = _window.KeyOf(command);
        OperationStatus status = LeasedRead.Find(target.Copy!, target.Keyspace, _backed, key, command.Hash, now, out SharedEntry entry);
        int start = _replies.Buffer.Length;
        bool isFound = status == OperationStatus.Ok;
        if (status != DirectReadReader.Declined)
            DirectCommands.WriteValue(_replies, isFound, entry.Value);
        if (isFound && !entry.IsUnchanged)
        {
            _replies.Buffer.Truncate(start);
            status = DirectReadReader.Declined;
        }

        target.Count(command.Hash, status);
        if (status == DirectReadReader.Declined)
            return false;
        NoteReply(start, status);
        return true;
    }

    /// <returns>False if a command was declined or has an unknown outcome.</returns>
    private bool TryStep(ShardHost host, Instant now)
    {
        _hasStepped = true;
        int before = _answered;
        host.RunDirectly(static (primary, run, time) => run.Step(primary, time), this, now);
        return _answered > before && _unconfirmed == 0 && !IsNextFor(host);
    }

    private bool IsNextFor(ShardHost host) =>
        HasMore && _targets[_answered].Host == host && _window.Commands[_answered].Kind != OperationKind.Get;

    private bool Step(ShardPrimary primary, Instant now)
    {
        if (!primary.AcceptsDirectOperations(now))
            return false;
        ShardHost host = _targets[_answered].Host!;
        for (int singleUntil = 0; IsNextFor(host);)
        {
            if (!TryCommand(primary, now, ref singleUntil))
                break;
        }

        primary.Flush(now);
        return true;
    }

    /// <summary>Executes the next command or sequence. The commands before <paramref name="singleUntil"/> form no sequence.</summary>
    private bool TryCommand(ShardPrimary primary, Instant now, ref int singleUntil)
    {
        int count = _answered < singleUntil ? 1 : SequenceLength();
        Operation operation = _window.OperationAt(_answered, count);
        PooledBuffer result = EmptyResult();

        // An exception ends the term, and leaves the outcome unknown.
        _unconfirmed = count;
        DirectOutcome outcome = primary.ExecuteDirectly(operation, _window.Routing.Version, isSequence: count > 1, result, now);
        if (outcome != DirectOutcome.Answered)
        {
            _unconfirmed = outcome == DirectOutcome.Declined ? 0 : count;
            return false;
        }

        // A sequence that fails has changed nothing, and each of its commands needs a reply of its own.
        SpanReader reader = new(result.Span);
        OperationResult answer = OperationResult.Read(ref reader);
        if (count > 1 && answer.Value[0] == (byte)RespType.Error)
            singleUntil = _answered + count;
        else
            Reply(operation.Kind, answer, count);
        _unconfirmed = 0;
        return true;
    }

    private int SequenceLength()
    {
        ReadOnlySpan<DirectCommand> rest = _window.Commands[_answered..];
        int length = 1;
        while (length < rest.Length && rest[length].ContinuesSequence)
            length++;
        return length;
    }

    private void Reply(OperationKind kind, in OperationResult result, int count)
    {
        int start = _replies.Buffer.Length;
        DirectCommands.WriteReply(_replies, kind, result);
        for (int i = 0; i < count; i++)
            NoteReply(start, result.Status);
    }

    private void NoteReply(int start, OperationStatus status)
    {
        _window.Commands[_answered].ReplyStart = start;
        _targets[_answered++].Status = status;
    }

    private PooledBuffer EmptyResult()
    {
        PooledBuffer result = _result.Buffer;
        result.Truncate(0);
        return result;
    }

    private struct Target
    {
        /// <summary>The primary for a command other than a get, or null if the command is declined.</summary>
        public ShardHost? Host;
        public DirectTarget Read;
        public OperationStatus Status;
    }
}
