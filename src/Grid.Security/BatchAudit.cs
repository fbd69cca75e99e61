using System.Net;
using Grid.Client.Security;
using Grid.Formats.Operations;

namespace Grid.Security;

/// <summary>Audits the destructive operations in clients' batches. A call to many shards, with its retries, makes one entry.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class BatchAudit(IAuditLog audit, TimeProvider time)
{
    /// <summary>How long further batches can count as parts of a recorded call.</summary>
    public static readonly TimeSpan CallPeriod = TimeSpan.FromSeconds(10);

    private const int MaxCalls = 256;
    private const int MaxParts = 4096;

    private readonly Dictionary<(string User, ulong Client, string What), RecordedCall> _calls = [];

    /// <summary>Audits a batch whose unauthorized operations are already marked.</summary>
    public void Record(string user, EndPoint? from, in BatchBytes batch)
    {
        if (DestructiveOperations.Find(batch) is not { } operations)
            return;
        foreach (DestructiveOperation operation in operations)
        {
            if (StartsCall(user, operation))
                audit.Destroys(user, from, operation.What);
        }
    }

    private bool StartsCall(string user, DestructiveOperation operation)
    {
        (string, ulong, string) key = (user, operation.Client, operation.What);
        lock (_calls)
        {
            if (_calls.TryGetValue(key, out RecordedCall? call) && time.GetElapsedTime(call.Timestamp) < CallPeriod && call.TryAdd(operation))
                return false;
            if (_calls.Count == MaxCalls)
                _calls.Clear();
            _calls[key] = new RecordedCall(time.GetTimestamp(), new() { [operation.Shard] = operation.Number });
            return true;
        }
    }

    private sealed record RecordedCall(long Timestamp, Dictionary<int, long> NumberByShard)
    {
        /// <returns>False if the operation belongs to another call.</returns>
        public bool TryAdd(DestructiveOperation operation) => NumberByShard.TryGetValue(operation.Shard, out long number)
            ? number == operation.Number
            : NumberByShard.Count < MaxParts && NumberByShard.TryAdd(operation.Shard, operation.Number);
    }
}
