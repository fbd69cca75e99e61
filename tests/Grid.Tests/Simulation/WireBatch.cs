using System.Text;
using Grid.Formats.Binary;
using Grid.Formats.Operations;
using Grid.Tests.Simulation.Port;

namespace Grid.Tests.Simulation;

/// <summary>A batch as a primary receives it, decoded for the oracle.</summary>
internal sealed record WireBatch(RequestHeader Header, IReadOnlyList<WireOperation> Operations)
{
    public static WireBatch Read(ReadOnlySpan<byte> request)
    {
        RequestHeader header = RequestHeader.Read(request, out int count);
        List<WireOperation> operations = new(count);
        for (OperationReader reader = new(request, count); reader.TryRead(out Operation operation);)
        {
            string keyspace = Encoding.UTF8.GetString(operation.Keyspace);

            // A batch on lists can fail a condition before it opens its routing key.
            bool onlyWrites = operation.Kind == OperationKind.WriteCommand
                ? keyspace == ListHistory.Keyspace || keyspace.StartsWith(OwnKeysWorkload.Prefix, StringComparison.Ordinal)
                : operation is { Kind: OperationKind.Set, Condition: WriteCondition.None, Flags: OperationFlags.None or OperationFlags.OnlyLookUp };

            // So can a transaction or script of the Redis port.
            bool readsEntry = !onlyWrites && !(keyspace == SimPort.Keyspace && operation.IsCommand);
            operations.Add(new WireOperation(operation.Number, operation.Kind, keyspace, Encoding.UTF8.GetString(operation.Key), readsEntry));
        }

        return new WireBatch(header, operations);
    }

    /// <summary>Decodes the results of a reply whose status is <see cref="BatchStatus.Ok"/>.</summary>
    public List<WireResult> ReadResults(ReadOnlySpan<byte> reply)
    {
        ReplyHeader header = ReplyHeader.Read(reply);
        SpanReader reader = new(reply[ReplyHeader.Length..]);
        List<WireResult> results = new(header.Count);
        for (int i = 0; i < header.Count; i++)
        {
            OperationResult result = OperationResult.Read(ref reader);
            WireOperation? operation = Operations.ElementAtOrDefault(i);
            bool isPacked = operation is { ReadsKeyspace: true } && result.Status != OperationStatus.Overloaded;
            WireResult decoded = new(
                result.Status,
                result.Version,
                result.HasValue && !isPacked ? Encoding.Latin1.GetString(result.Value) : null,
                result.HasValue && isPacked ? result.Value.ToArray() : null,
                result.Number);
            results.Add(operation is { IsCommand: true } ? SimCommands.Interpret(operation, decoded) : decoded);
        }

        return results;
    }

    public override string ToString() =>
        $"client {Header.Client:x} shard {Header.Shard} batch {Header.Epoch}/{Header.Number} " +
        $"[{string.Join(' ', Operations.Select(static operation => $"{operation.Number}:{operation.Kind}:{operation.Key}"))}]";
}

/// <summary>One operation of a batch.</summary>
/// <param name="Number">Its number, which is the same in every attempt.</param>
/// <param name="Kind">Its kind.</param>
/// <param name="Keyspace">Its keyspace.</param>
/// <param name="Key">Its key, or the routing key of a command.</param>
/// <param name="ReadsEntry">Whether the result is known to depend on the existing entry of the key.</param>
internal sealed record WireOperation(long Number, OperationKind Kind, string Keyspace, string Key, bool ReadsEntry)
{
    public bool IsCommand => Kind is OperationKind.ReadCommand or OperationKind.WriteCommand;

    public bool IsWrite => Oracle.IsWrite(Kind);

    /// <summary>Whether the result depends on every entry of the keyspace.</summary>
    public bool ReadsKeyspace => Kind is OperationKind.Scan or OperationKind.Statistics or OperationKind.Clear;
}

/// <summary>One result of a reply.</summary>
internal sealed record WireResult(OperationStatus Status, ulong Version, string? Value, byte[]? Packed, long Number);
