using System.Text;
using Grid.Formats.Binary;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Replication.Time;

namespace Grid.Replication.Primary.Caches;

/// <summary>One keyspace of a <see cref="HolderRequest"/>, with the reads that the holder has counted since it last reported them.</summary>
internal readonly record struct RequestedKeyspace(string Name, bool IsPermitted, long Hits, long Misses);

/// <summary>A batch that asks for a cache lease, as the primary has received it.</summary>
internal sealed record HolderRequest(object Token, ulong Client, CacheLeaseRequest Body, RequestedKeyspace[] Keyspaces, Instant ReceivedAt)
{
    public static bool IsIn(in BatchBytes request, in RequestHeader header, int operations) =>
        header.Number == 0 && new OperationReader(request.Span, operations).TryRead(out Operation first) && CacheLease.IsRequest(first);

    /// <exception cref="MalformedException">The batch is corrupt.</exception>
    public static HolderRequest Read(object token, in BatchBytes request, in RequestHeader header, int operations, Instant now)
    {
        if (operations > CacheLease.MaxKeyspaces || header.Client == 0)
            throw new MalformedException($"A request for a cache lease has no client, or more than {CacheLease.MaxKeyspaces} keyspaces.");
        var keyspaces = new RequestedKeyspace[operations];
        CacheLeaseRequest? body = null;
        OperationReader reader = new(request.Span, operations);
        for (int i = 0; reader.TryRead(out Operation operation); i++)
        {
            if (!CacheLease.IsRequest(operation))
                throw new MalformedException("A request for a cache lease contains another operation.");
            body ??= CacheLeaseRequest.Decode(operation.Key);
            string name = Encoding.UTF8.GetString(operation.Keyspace);
            keyspaces[i] = new RequestedKeyspace(name, !operation.IsRefused, operation.EntriesMax, operation.BytesMax);
        }

        return new HolderRequest(token, header.Client, body!, keyspaces, now);
    }

    /// <summary>Returns whether the request names a keyspace that its user may cache.</summary>
    public bool Permits(string keyspace)
    {
        foreach (RequestedKeyspace requested in Keyspaces)
        {
            if (requested.IsPermitted && requested.Name == keyspace)
                return true;
        }

        return false;
    }

    /// <summary>Encodes the reply.</summary>
    public PooledBuffer ReplyWith(CacheLeaseGrant grant, long epoch, CachedKeyspaces cached)
    {
        PooledBuffer value = PooledBuffer.Rent(64);
        grant.Write(value);
        PooledBuffer reply = PooledBuffer.Rent(ReplyHeader.Length + value.Length + (Keyspaces.Length * OperationResult.OverheadMax));
        new ReplyHeader(BatchStatus.Ok, epoch, 0, Keyspaces.Length).Write(reply);
        for (int i = 0; i < Keyspaces.Length; i++)
        {
            CacheAccess access = !Keyspaces[i].IsPermitted ? CacheAccess.Denied
                : cached.IsOpen(Keyspaces[i].Name) ? CacheAccess.Leased
                : CacheAccess.NotLeased;
            new OperationResult { HasValue = i == 0, Value = i == 0 ? value.Span : default, Number = (long)access }.Write(reply);
        }

        value.Release();
        return reply;
    }
}
