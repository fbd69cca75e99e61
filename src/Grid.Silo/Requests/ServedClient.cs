using System.Buffers;
using System.Text.Json;
using Grid.Client;
using Grid.Client.Control;
using Grid.Node.Requests;
using Grid.Security;
using Grid.Transport;
using Grid.Transport.Frames;
using Microsoft.AspNetCore.Connections;

namespace Grid.Silo.Requests;

/// <summary>The silo's end of a client's direct connection.</summary>
internal sealed class ServedClient(ConnectionContext context, ClientRequestHandler handler, BundleCounts counts, IControlSession control)
    : ServedBatches(context, ThreadPoolWorkQueue.Instance, handler), IDrainableConnection
{
    private const int MaxControlCalls = 1024;

    private ArrayBufferWriter<byte>? _parts;
    private int _controlCalls;
    private long _controlBytes;

    /// <summary>Ends the connection's subscriptions.</summary>
    public void OnEnded() => control.End();

    protected override void OnBatchesRead(int batches) => counts.Add(batches, Lane, isDirect: true);

    protected override void Handle(in Frame request)
    {
        if (request.Kind == FrameKind.Control)
            HandleControl(request.Id, request.Payload);
        else
            base.Handle(request);
    }

    private void HandleControl(int id, ReadOnlySpan<byte> payload)
    {
        if (payload.IsEmpty || (payload[0] == (byte)ControlMethod.Part && _parts?.WrittenCount > ControlChannel.MaxBodyBytes))
            throw new InvalidDataException("Received a control request that is empty or too large.");
        ControlMethod method = (ControlMethod)payload[0];
        if (method is ControlMethod.Part or ControlMethod.Ping)
        {
            if (method == ControlMethod.Part)
                (_parts ??= new()).Write(payload[1..]);
            Reply(id, [ControlChannel.Success]);
            return;
        }

        ReadOnlyMemory<byte> body = payload[1..].ToArray();
        if (method > ControlMethod.AfterParts)
        {
            method ^= ControlMethod.AfterParts;
            body = _parts?.WrittenMemory ?? default;
            _parts = null;
        }

        // The reading thread must not wait for the metadata, or for code that is not compiled yet.
        int calls = Interlocked.Increment(ref _controlCalls);
        bool isOverloaded = Interlocked.Add(ref _controlBytes, body.Length) > 2L * ControlChannel.MaxBodyBytes || calls > MaxControlCalls;
        _ = isOverloaded ? ExecuteAsync(id, method, body, isOverloaded) : Task.Run(() => ExecuteAsync(id, method, body, isOverloaded));
    }

    private async Task ExecuteAsync(int id, ControlMethod method, ReadOnlyMemory<byte> body, bool isOverloaded)
    {
        try
        {
            if (isOverloaded)
                throw new GridOverloadedException("Too many control calls of this connection are waiting; try again.");
            byte[] result = await control.ExecuteAsync(method, body, handler.Caller).ConfigureAwait(false);
            Reply(id, [ControlChannel.Success, .. result]);
        }
        catch (Exception lost) when (lost is TimeoutException or OrleansException or OperationCanceledException or ObjectDisposedException)
        {
            // The outcome is unknown.
            Fail(id, lost.Message);
        }
        catch (Exception error)
        {
            byte[] json = JsonSerializer.SerializeToUtf8Bytes(ControlError.Of(error), ControlJson.Default.ControlError);
            Reply(id, [ControlChannel.Failure, .. json]);
        }
        finally
        {
            Interlocked.Decrement(ref _controlCalls);
            Interlocked.Add(ref _controlBytes, -body.Length);
        }
    }
}
