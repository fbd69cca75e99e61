using System.Buffers.Binary;
using System.Globalization;
using System.Runtime.InteropServices;
using Grid.Client.Operations;
using Grid.Client.Pipelines;
using Grid.Client.TypeChanges;
using Grid.Formats.Commands;
using Grid.Formats.Operations;
using Grid.Formats.Patches;

namespace Grid.Client.Commands;

/// <summary>An encoded command of a batch, and the receiver of its reply.</summary>
internal sealed record RecordedCommand(ClusterChannel Origin, CommandEffect Effect, byte[] Key, byte[] Encoded, Action<ReadOnlySpan<byte>> Complete)
{
    public static readonly Action<ReadOnlySpan<byte>> IgnoreReply = static _ => { };

    /// <summary>All keys that the command uses.</summary>
    public required CallKey[] Keys { get; init; }

    /// <inheritdoc cref="CommandBuilder.Lifetime"/>
    public CollectionLifetime? Lifetime { get; init; }

    /// <inheritdoc cref="CommandBuilder.Creation"/>
    public Creation Creation { get; init; }

    /// <summary>Copies a command out of its builder.</summary>
    public static RecordedCommand Of(
        ClusterChannel origin, CommandEffect effect, ReadOnlySpan<byte> key, CommandBuilder command, Action<ReadOnlySpan<byte>> complete)
    {
        byte[] copy = key.ToArray();
        return new RecordedCommand(origin, effect, copy, command.Written.ToArray(), complete)
        {
            Keys = command.Keys.IsEmpty ? [new(origin.Keyspace, copy, effect != CommandEffect.Read)] : [.. command.Keys],
            Lifetime = command.Lifetime,
            Creation = command.Creation,
        };
    }
}

/// <summary>Collects the conditions and commands of a batch, and sends them as one GRID.BATCH command. Not thread-safe.</summary>
/// <param name="client">The client of all keyspaces, or null for that of the first one.</param>
internal sealed class BatchRecorder(OperationDispatcher? client = null)
{
    private static readonly ReplyParser<GridBatchResult> Outcome = new(static (ref reply, state) =>
    {
        var recorder = (BatchRecorder)state!;
        RespValue first = reply.Read();
        if (first.Type == RespType.Integer)
            return new GridBatchResult(false, recorder._conditionNumbers[(int)first.Number]);
        if (first.Type == RespType.Error)
            return new GridBatchResult(false, int.Parse(first.Text[MemberPatch.UnmetCode.Length..], CultureInfo.InvariantCulture));
        for (int i = 0; i < recorder.Commands.Count; i++)
            recorder.Commands[i].Complete(recorder._layout.ReadReply(ref reply, i));
        return new GridBatchResult(true, null);
    })
    { ReadErrorCode = MemberPatch.UnmetCode };

    private readonly List<(ClusterChannel Origin, byte[] Key, WriteCondition Kind, ulong Version)> _conditions = [];

    /// <summary>The caller's index of each of <see cref="_conditions"/>. Patches count too, but carry their own.</summary>
    private readonly List<int> _conditionNumbers = [];
    private int _conditionCount;
    private OperationDispatcher? _client = client;
    private BatchLayout _layout;
    private bool _isExecuted;

    public List<RecordedCommand> Commands { get; } = [];

    /// <summary>The scope of the transaction that the batch commits, or null.</summary>
    public UpdateScope? Scope { get; init; }

    /// <summary>Returns a channel that records one command.</summary>
    public BatchChannel Open(ClusterChannel origin)
    {
        Admit(origin);
        return new BatchChannel(this, origin);
    }

    public void Require(ClusterChannel origin, byte[] key, WriteCondition kind, ulong version)
    {
        Admit(origin);
        _conditions.Add((origin, key, kind, version));
        _conditionNumbers.Add(NumberCondition());
    }

    /// <summary>Returns the index by which the result names the next condition.</summary>
    public int NumberCondition() => _conditionCount++;

    /// <exception cref="ArgumentException">The keyspace comes from another client.</exception>
    public void CheckClient(ClusterChannel origin)
    {
        if ((_client ??= origin.Calls.Dispatcher) != origin.Calls.Dispatcher)
            throw new ArgumentException("All keyspaces of a batch or a transaction must come from the same client.", nameof(origin));
    }

    public ValueTask<GridBatchResult> ExecuteAsync(CallOptions options, CancellationToken token) =>
        ExecuteAsync(options, static origin => origin, token);

    /// <param name="options">The options of the call.</param>
    /// <param name="channelFor">Returns the channel that sends the batch, given that of its first key.</param>
    /// <param name="token">Cancels the call.</param>
    public ValueTask<GridBatchResult> ExecuteAsync(CallOptions options, Func<ClusterChannel, CommandChannel> channelFor, CancellationToken token)
    {
        ThrowIfExecuted();
        (ClusterChannel route, byte[] key) = Commands.Count > 0 ? (Commands[0].Origin, Commands[0].Key)
            : _conditions.Count > 0 ? (_conditions[0].Origin, _conditions[0].Key)
            : throw new InvalidOperationException("The batch has no conditions or operations.");
        _isExecuted = true;
        CommandEffect effect = Commands.Count == 0 ? CommandEffect.Read : Commands.Max(static command => command.Effect);
        if (effect != CommandEffect.Read)
            options = options with { Durability = options.Durability ?? StrongestDurability() };
        CommandBuilder batch = Encode();
        foreach (RecordedCommand command in Commands)
        {
            foreach (CallKey used in command.Keys)
                batch.Uses(used, route.Keyspace, key);
        }

        foreach ((ClusterChannel origin, byte[] other, _, _) in _conditions)
            batch.Uses(new CallKey(origin.Keyspace, other, IsWritten: false), route.Keyspace, key);
        return channelFor(route).SendAsync(effect, key, batch, Outcome, this, options, token);
    }

    private CommandBuilder Encode()
    {
        CommandBuilder batch = CommandBuilder.Start("GRID.BATCH"u8).Add("ATOMIC"u8).Add(_conditions.Count);
        Span<byte> versionBytes = stackalloc byte[sizeof(ulong)];
        foreach ((ClusterChannel origin, byte[] key, WriteCondition kind, ulong version) in _conditions)
        {
            BinaryPrimitives.WriteUInt64LittleEndian(versionBytes, version);
            batch.Add(origin.Keyspace).Add(key)
                .Add(kind switch { WriteCondition.IfVersion => "VERSION"u8, WriteCondition.IfPresent => "PRESENT"u8, _ => "ABSENT"u8 })
                .Add(versionBytes);
        }

        _layout = BatchLayout.Write(batch, CollectionsMarshal.AsSpan(Commands));
        return batch;
    }

    private Durability StrongestDurability() => Commands
        .Select(static command => command.Origin.Calls.Settings(default).Durability)
        .MaxBy(static durability => durability switch { Durability.Primary => 0, Durability.Replicated => 1, _ => 2 });

    private void Admit(ClusterChannel origin)
    {
        ThrowIfExecuted();
        CheckClient(origin);
    }

    private void ThrowIfExecuted()
    {
        if (_isExecuted)
            throw new InvalidOperationException("The batch has already been executed. Create a new one.");
    }
}
