using Grid.Client;
using Grid.Formats.Operations;
using Grid.Histories;

namespace Grid.Tests.Simulation;

/// <summary>What a call of the client's API does to one key, and its reported result. A call on several keys has one for each.</summary>
/// <param name="Client">The client.</param>
/// <param name="Id">The position among the calls of the client.</param>
/// <param name="Shard">The shard of the key.</param>
/// <param name="Kind">The operation.</param>
/// <param name="Keyspace">The keyspace.</param>
/// <param name="Key">The key, or an empty string for an operation on the keyspace.</param>
/// <param name="Options">The options of the call.</param>
/// <param name="StartedAtUs">When the call was made.</param>
internal sealed record SimCall(int Client, long Id, int Shard, OperationKind Kind, string Keyspace, string Key, CallOptions Options, long StartedAtUs)
{
    /// <summary>The value that the call writes, or an empty string. No other call writes the same one.</summary>
    public string Value { get; set; } = "";

    public SetOptions Set { get; set; }

    /// <summary>Whether the client may go on after the timeout to determine the outcome.</summary>
    public bool OutlastsTimeout { get; set; }

    /// <summary>The outcome, or null while the call is in progress.</summary>
    public HistoryOutcome? Outcome { get; set; }

    public long EndedAtUs { get; set; }

    /// <summary>The exception, if the call failed.</summary>
    public Exception? Error { get; set; }

    /// <summary>The version that was returned, or 0.</summary>
    public ulong Version { get; set; }

    /// <summary>The value that was read.</summary>
    public string? Found { get; set; }

    /// <summary>The expiry that was read, in Unix milliseconds; 0 for none, and null if the call does not return it.</summary>
    public long? ExpiresAtMs { get; set; }

    /// <summary>The result of an increment.</summary>
    public long? Number { get; set; }

    public bool IsWrite => Oracle.IsWrite(Kind);

    /// <summary>Whether only the primary acknowledges the write, so that a failover can undo it.</summary>
    public bool MayBeLost => IsWrite && Options.Durability == Durability.Primary;

    public override string ToString() =>
        $"call {Client}:{Id} ({Kind} {Keyspace}/{Key}, {Outcome?.ToString() ?? "in progress"}{(Error is null ? "" : $": {Error.Message}")})";
}
