using Grid.Formats.Binary;
using Grid.Formats.Operations;
using Grid.Storage;

namespace Grid.Replication.Primary.Execution;

/// <summary>Prefetches the entries that requests will look up, so that cache misses overlap.</summary>
internal sealed class RequestPrefetcher(KeyspaceTable keyspaces)
{
    /// <summary>The maximum number of operations to prefetch. More would evict each other from the cache.</summary>
    private const int ExpectedMax = 256;

    private readonly (Keyspace Keyspace, ulong Hash)[] _expected = new (Keyspace, ulong)[ExpectedMax];
    private int _expectedCount;

    /// <summary>Prefetches the index slots for <paramref name="request"/>. Changes no data and ignores a malformed request.</summary>
    public void Expect(in BatchBytes request)
    {
        try
        {
            RequestHeader.Read(request.Span, out int count);
            OperationReader reader = new(request.Span, count);
            while (_expectedCount < ExpectedMax && reader.TryRead(out Operation operation))
            {
                if (operation.Key.IsEmpty || operation.Kind == OperationKind.Scan || keyspaces.Find(operation.Keyspace)?.Data is not { } keyspace)
                    continue;
                ulong hash = KeyHash.Compute(operation.Key);
                keyspace.PrefetchSlot(hash);
                _expected[_expectedCount++] = (keyspace, hash);
            }
        }
        catch (MalformedException)
        {
            // Execute reports the error to the sender.
        }
    }

    /// <summary>Prefetches the records for all requests passed to <see cref="Expect"/>. Call this just before executing them.</summary>
    public void EndExpecting()
    {
        for (int i = 0; i < _expectedCount; i++)
            _expected[i].Keyspace.PrefetchRecord(_expected[i].Hash);
        Array.Clear(_expected, 0, _expectedCount);
        _expectedCount = 0;
    }
}
