using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;

namespace Grid.Core.Tests.Replication.Caches;

/// <summary>A holder whose requests a test sends one at a time.</summary>
internal sealed class TestHolder(PrimaryRig rig, ulong client)
{
    public static readonly string Keyspace = Op.Get("any").Keyspace;

    private long _number;
    private int _session;
    private long _acknowledged;

    /// <summary>The latest request.</summary>
    public Ticket Request { get; private set; } = null!;

    /// <summary>The response to the latest request.</summary>
    public CacheLeaseGrant Grant => CacheLeaseGrant.Read(Request.Done.Only.Bytes);

    /// <summary>Starts a session, and leaves a request waiting.</summary>
    public TestHolder Join()
    {
        Send();
        Renew();
        return this;
    }

    /// <summary>Applies the response, and sends the next request.</summary>
    public void Renew()
    {
        _session = Grant.Session;
        _acknowledged = Grant.Sequence;
        Send();
    }

    /// <summary>Sends a request that acknowledges nothing new.</summary>
    public void Send(bool isFinal = false, bool isPermitted = true)
    {
        PooledBuffer batch = PooledBuffer.Rent(256);
        new RequestHeader(0, client, 0, 0, 0, 1000, WriteDurability.Replicated, Committed: false).Write(batch);
        byte[] body = new CacheLeaseRequest(++_number, _session, _acknowledged, isFinal, $"web-{client}\n", Uses: []).Encode();
        new OperationWriter(batch).Write(Keyspace, new Operation { Kind = OperationKind.Changes, Flags = CacheLease.RequestFlags, Key = body });
        RequestHeader.PatchCount(batch, 1);
        OperationReader reader = new(batch.Span, 1);
        if (!isPermitted && reader.TryRead(out _))
            reader.Refuse(batch.WritableSpan);
        Request = rig.Execute(batch);
    }

    /// <summary>Reads a key, and returns whether the primary has marked it.</summary>
    public bool Fill(string key, OperationKind kind = OperationKind.Get)
    {
        Ticket read = rig.Execute(Requests.Build([new Op(kind, key) { Flags = OperationFlags.ForCache }], client: client));
        return CacheMark.Of(read.Done.Only.Number).Session is not 0 and var session && session == _session;
    }

    /// <summary>Lets time pass, and answers every response at once.</summary>
    public void StayFor(int ms)
    {
        for (int passed = 0; passed < ms; passed += 50)
        {
            rig.Wait(50);
            if (!Request.IsWaiting)
                Renew();
        }
    }
}
