using System.Net;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Node.Primaries;
using Grid.Node.Requests;
using Grid.Security;
using Grid.Security.Users;
using Grid.Transport;
using Grid.Transport.Frames;

namespace Grid.Silo.Requests;

/// <summary>Checks the permissions and limits of an external client before it executes a request.</summary>
internal sealed class ClientRequestHandler(BatchDispatcher dispatcher, IShardTransport elsewhere, CallGate gate, ClientLimits limits)
    : RequestHandler(dispatcher, elsewhere)
{
    private ReadExecutor.MayRead? _mayRead;
    private ReadExecutor.MayRead? _mayQuery;

    /// <summary>The client, or null if it has not logged in.</summary>
    public required Caller? Caller { get; init; }

    public required EndPoint? Address { get; init; }

    public required ClientAccount Account { get; init; }

    public override object? Identity => Caller;

    public override BatchBytes Read(in Frame request, long arrivedAt)
    {
        if (limits.Enter(Account, request.Payload.Length, out IDisposable? quota) is not null)
            return Decline(request, arrivedAt);
        ReadExecutor.MayRead mayRead = request.Kind == FrameKind.Query
            ? _mayQuery ??= keyspace => gate.MayRead(Caller, keyspace, GridPermissions.Read | GridPermissions.Scan)
            : _mayRead ??= keyspace => gate.MayRead(Caller, keyspace);
        using (quota)
            return Read(request, mayRead, arrivedAt);
    }

    public override void Execute(ServedBatch pending, BatchBytes batch)
    {
        ValueTask<string?> denial = gate.AuthorizeAsync(Caller, Address, ref batch);
        if (denial.IsCompletedSuccessfully)
            Admit(pending, batch, denial.Result);
        else
            _ = AdmitLaterAsync(pending, batch.ToBuffer(), denial);
    }

    /// <summary>The first batches of a client wait until its client number is verified. Their own numbers restore their order.</summary>
    private async Task AdmitLaterAsync(ServedBatch pending, PooledBuffer batch, ValueTask<string?> checking)
    {
        string? denial = await checking.ConfigureAwait(false);
        Admit(pending, batch, denial);
    }

    private void Admit(ServedBatch pending, in BatchBytes batch, string? denial)
    {
        if (denial is not null)
        {
            batch.ReleaseReceived();
            pending.Fail(denial);
            return;
        }

        if (limits.IsOn)
        {
            ClientAccount account = Account with { IsForPolls = RequestHeader.IsUnordered(batch.Span) };
            if (limits.Enter(account, batch.Length, out IDisposable? quota) is { } reason)
            {
                pending.Refuse(batch, BatchStatus.Overloaded, reason);
                return;
            }

            pending.Quota = quota;
        }

        base.Execute(pending, batch);
    }
}
