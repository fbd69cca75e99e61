using Grid.Client;
using Grid.Client.Operations;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;
using Grid.Formats.Operations;
using Grid.Resp.Sessions;

namespace Grid.Resp.Data;

/// <summary>A <see cref="ShardCall"/> in the client's pipeline. It converts the result to RESP and completes the call without a task.</summary>
internal sealed class RespOperation(ShardCall call) : PendingOperation
{
    /// <summary>A value is encoded in a buffer of up to twice its size, and then copied to the connection's output.</summary>
    private const int GetCopies = 3;

    [ThreadStatic]
    private static ReusableBuffer? _reply;

    private Exception? _error;

    public override IRecipient? Recipient => call.Recipient;

    /// <summary>The starting thread holds the session's lock, so it may complete this call, but not those of other sessions.</summary>
    public override bool CanReadDirectly => true;

    /// <summary>A call of the port has a wide scope only for its order. One that runs for long leaves its thread by itself.</summary>
    public override bool IsShortInAnyScope => true;

    public override bool Accept(int index, int shard, in OperationResult result)
    {
        if (!TryClaim())
            return false;
        GridException? error = ResultErrors.Of(this, shard, result);
        ReportOver(error);
        if (error is null && (Kind == OperationKind.Set || result.HasWritten))
            call.WrittenVersion = result.Version;
        try
        {
            Complete(result, error);
        }
        catch (OutOfMemoryException)
        {
            // The pipeline must go on to deliver the results of other connections.
            call.Session.Peer.Close("the silo had no memory left for its reply");
        }

        return false;
    }

    /// <summary>The pipeline calls this under its lock, so the call is completed by <see cref="Signal"/>.</summary>
    public override bool Fail(int index, Exception error)
    {
        if (!TryClaim())
            return false;
        _error = error;
        return true;
    }

    public override void Signal()
    {
        ReportOver(_error);
        CompleteWithError(RespErrors.Describe(_error!) ?? $"ERR {_error!.Message}");
    }

    protected override void SetCancelled(OperationCanceledException error) => _error = error;

    private void Complete(in OperationResult result, GridException? error)
    {
        bool isFull = result is { Status: OperationStatus.Overloaded, IsHeldUp: false };
        if (error is not null)
            CompleteWithError(isFull ? $"OOM {error.Message}" : RespErrors.Describe(error)!);
        else if (!CallMemoryPool.OfProcess.HasRoomFor((Kind == OperationKind.Get ? GetCopies : 1L) * result.Value.Length))
            CompleteWithError($"{(call.IsWrite ? "INDETERMINATE" : "OOM")} The command has run, but the silo has no memory left for its reply");
        else if (Kind == OperationKind.Get)
            CompleteWithValue(result);
        else
            call.Complete(Kind == OperationKind.Set ? "+OK\r\n"u8 : result.Value);
    }

    private void CompleteWithValue(in OperationResult result)
    {
        // Completing a call can start and complete others on this thread, which must not share the buffer.
        (ReusableBuffer buffer, _reply) = (_reply ?? new ReusableBuffer(), null);
        RespWriter reply = new(buffer.Buffer, call.IsResp3);
        DirectCommands.WriteReply(reply, Kind, result);
        call.Complete(reply.Buffer.Span);
        buffer.Clear();
        _reply = buffer;
    }

    private void CompleteWithError(string message)
    {
        RespWriter reply = new(PooledBuffer.Rent(message.Length), call.IsResp3);
        reply.Error(message);
        call.Fail(reply.Buffer.Span);
        reply.Buffer.Release();
    }
}
