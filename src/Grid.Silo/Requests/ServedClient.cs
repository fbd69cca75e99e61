using System.Net;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Node.Primaries;
using Grid.Node.Requests;
using Grid.Security;
using Grid.Security.Users;
using Grid.Transport;
using Grid.Transport.Frames;
using Microsoft.AspNetCore.Connections;

namespace Grid.Silo.Requests;

/// <summary>A client's direct connection. Checks the permissions and limits of the client before it executes a batch.</summary>
internal sealed class ServedClient(ConnectionContext context, SiloFront front, IShardTransport elsewhere, CallGate gate, ClientLimits limits)
    : ServedBatches(context, ThreadPoolWorkQueue.Instance, front.Batches, elsewhere)
{
    private readonly BundleCounts _counts = front.Counts;
    private readonly Caller? _caller = context.Features.Get<Caller>();
    private readonly EndPoint? _address = context.RemoteEndPoint;
    private readonly IdSpan _client = IdSpan.Create(context.Features.Get<Caller>()?.Client ?? context.ConnectionId);
    private ReadExecutor.MayRead? _mayRead;
    private ReadExecutor.MayRead? _mayQuery;

    protected override void Read(in Frame request)
    {
        ClientWork work = new(limits.IsOn ? 1 : 0, request.Payload.Length);
        if (limits.Enter(_client, work) is not null)
        {
            Read(request, static _ => false);
            return;
        }

        try
        {
            Read(request, request.Kind == FrameKind.Query
                ? _mayQuery ??= keyspace => gate.MayRead(_caller, keyspace, GridPermissions.Read | GridPermissions.Scan)
                : _mayRead ??= keyspace => gate.MayRead(_caller, keyspace));
        }
        finally
        {
            if (work.Requests > 0)
                limits.Leave(_client, work);
        }
    }

    protected override void Admit(PendingBatch pending, BatchBytes batch)
    {
        ValueTask<string?> denial = gate.AuthorizeAsync(_caller, _address, ref batch);
        if (denial.IsCompletedSuccessfully)
            Admit(pending, batch, denial.Result);
        else
            _ = AdmitLaterAsync(pending, batch.ToBuffer(), denial);
    }

    protected override void OnBatchesRead(int batches) => _counts.Add(batches, Lane, isDirect: true);

    protected override void OnCompleted(PendingBatch pending)
    {
        if (pending.IsLimited)
            limits.Leave(_client, new ClientWork(1, pending.Bytes));
    }

    /// <summary>The first batches of a client wait until its client number is verified. Their own numbers restore their order.</summary>
    private async Task AdmitLaterAsync(PendingBatch pending, PooledBuffer batch, ValueTask<string?> checking)
    {
        string? denial = await checking.ConfigureAwait(false);
        Admit(pending, batch, denial);
    }

    private void Admit(PendingBatch pending, in BatchBytes batch, string? denial)
    {
        if (denial is not null)
        {
            batch.ReleaseReceived();
            Reject(pending, denial);
            return;
        }

        if (limits.IsOn)
        {
            if (limits.Enter(_client, new ClientWork(1, pending.Bytes)) is { } reason)
            {
                pending.Refuse(batch, BatchStatus.Overloaded, reason);
                return;
            }

            pending.IsLimited = true;
        }

        Execute(pending, batch);
    }
}
