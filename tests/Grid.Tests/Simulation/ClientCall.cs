using System.Text;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;

namespace Grid.Tests.Simulation;

/// <summary>An operation as the client issues it.</summary>
internal sealed record SimOperation(
    OperationKind Kind, string Keyspace, string Key, string Value, WriteCondition Condition, OperationFlags Flags, long TimeToLiveMs, ulong Version)
{
    /// <summary>Whether the result depends on the existing entry.</summary>
    public bool Looks => Kind != OperationKind.Set || Condition != WriteCondition.None || Flags != OperationFlags.None;

    /// <summary>Whether the operation can use other keys of its keyspace than its own.</summary>
    public bool HasOtherKeys => Kind == OperationKind.Clear || (IsCommand && Value.Split(' ')[0] is "TRANSFER" or "AUDIT" or "LMOVE");

    public bool IsCommand => Kind is OperationKind.ReadCommand or OperationKind.WriteCommand;

    /// <summary>Whether the result depends on every entry of the keyspace.</summary>
    public bool LooksAtAll => Kind is OperationKind.Scan or OperationKind.Statistics or OperationKind.Clear;
}

/// <summary>A client's batch, across all its attempts.</summary>
internal sealed class ClientCall(SimClient client, int shard, IReadOnlyList<SimOperation> operations, WriteDurability durability)
{
    /// <summary>The maximum number of operations in one call.</summary>
    public const int OperationsMax = 5;

    private readonly bool[] _onlyLookUp = new bool[operations.Count];
    private byte[]? _body;

    public SimClient Client { get; } = client;

    public int Shard { get; } = shard;

    public IReadOnlyList<SimOperation> Operations { get; } = operations;

    public WriteDurability Durability { get; } = durability;

    public long Number { get; set; }

    public long Epoch { get; set; }

    public long AcknowledgedBelow { get; set; }

    /// <summary>The number of the first operation, which never changes; 0 for unnumbered operations.</summary>
    public long FirstOperation { get; init; }

    public long SettledBelow { get; set; }

    /// <summary>Whether the call was sent before and may therefore have been applied.</summary>
    public bool Repeats { get; set; }

    /// <summary>Whether the call was answered or abandoned.</summary>
    public bool Done { get; set; }

    /// <summary>Whether the call must be resent because the shard rejected its number or has moved past it.</summary>
    public bool Rejected { get; set; }

    public long SentAtMs { get; set; }

    /// <summary>When the client issued the call.</summary>
    public long BegunUs { get; init; }

    /// <summary>Whether the reads need no lease. Such reads may be stale, so they prove nothing.</summary>
    public bool Committed { get; init; }

    public int Sends { get; set; }

    /// <summary>Prevents operations from executing after a later, already answered call on the same keys.</summary>
    public void OnlyLookUp(ClientCall later)
    {
        for (int i = 0; i < Operations.Count; i++)
            _onlyLookUp[i] |= later.Operations.Any(other => Meet(Operations[i], other));
        _body = null;
    }

    /// <summary>Encodes the request in its current state.</summary>
    public byte[] Render()
    {
        PooledBuffer request = PooledBuffer.Rent(1024);
        request.Write(_body ??= Build());
        RequestHeader.PatchOrder(request, Number, Epoch, AcknowledgedBelow, 1000);
        RequestHeader.PatchSession(request, SettledBelow, Repeats);
        byte[] rendered = request.Span.ToArray();
        request.Release();
        return rendered;
    }

    /// <summary>Decodes the results of a reply whose status is <see cref="BatchStatus.Ok"/>.</summary>
    public List<SimResult> ReadResults(ReadOnlySpan<byte> reply)
    {
        ReplyHeader header = ReplyHeader.Read(reply);
        SpanReader reader = new(reply[ReplyHeader.Length..]);
        List<SimResult> results = [];
        for (int i = 0; i < header.Count; i++)
        {
            OperationResult result = OperationResult.Read(ref reader);
            bool isPacked = i < Operations.Count && Operations[i].LooksAtAll;
            results.Add(new SimResult(
                result.Status,
                result.Version,
                result.HasValue && !isPacked ? Encoding.UTF8.GetString(result.Value) : null,
                result.HasValue && isPacked ? result.Value.ToArray() : null,
                result.Number,
                result.ExpiryUnixMs));
            if (i < Operations.Count && Operations[i].IsCommand)
                results[i] = SimCommands.Interpret(results[i]);
        }

        return results;
    }

    public override string ToString() =>
        $"client {Client.Id} shard {Shard} batch {Epoch}/{Number} [{string.Join(' ', Operations.Select(operation => $"{operation.Kind}:{operation.Key}"))}]";

    private static bool Meet(SimOperation one, SimOperation other) =>
        one.Keyspace == other.Keyspace
        && (one.Key == other.Key || one.HasOtherKeys || other.HasOtherKeys)
        && one.Kind is not (OperationKind.Scan or OperationKind.Statistics)
        && other.Kind is not (OperationKind.Scan or OperationKind.Statistics);

    private byte[] Build()
    {
        PooledBuffer buffer = PooledBuffer.Rent(1024);
        new RequestHeader(Shard, Client.Id, 0, 0, 0, 1000, Durability, Committed).Write(buffer);
        OperationWriter writer = new(buffer);
        for (int i = 0; i < Operations.Count; i++)
        {
            SimOperation operation = Operations[i];
            writer.Write(operation.Keyspace, new Operation
            {
                Number = FirstOperation == 0 ? 0 : FirstOperation + i,
                Kind = operation.Kind,
                Condition = operation.Condition,
                Flags = operation.Flags | (_onlyLookUp[i] ? OperationFlags.OnlyLookUp : OperationFlags.None),
                Key = Encoding.UTF8.GetBytes(operation.Key),
                Value = operation.IsCommand ? SimCommands.Encode(operation) : Encoding.UTF8.GetBytes(operation.Value),
                TimeToLiveMs = operation.TimeToLiveMs,
                Version = operation.Version,
                Delta = 1,
                EntriesMax = 20,
                BytesMax = 4000,
            });
        }

        RequestHeader.PatchCount(buffer, writer.Count);
        byte[] bytes = buffer.Span.ToArray();
        buffer.Release();
        return bytes;
    }
}

/// <summary>One attempt of a call. Its reply is valid only while the call still has this number.</summary>
internal sealed record ClientTry(ClientCall Call, long Number, long Epoch)
{
    public bool IsCurrent => !Call.Done && Call.Number == Number && Call.Epoch == Epoch;
}

/// <summary>One result as a client sees it.</summary>
internal sealed record SimResult(OperationStatus Status, ulong Version, string? Value, byte[]? Packed, long Number, long ExpiryUnixMs);
