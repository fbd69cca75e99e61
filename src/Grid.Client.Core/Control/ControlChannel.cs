using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Grid.Formats.Buffers;
using Grid.Transport;
using Grid.Transport.Connections;
using Grid.Transport.Frames;

namespace Grid.Client.Control;

/// <summary>Makes control calls on one connection. Thread-safe.</summary>
/// <remarks>
/// A request is a <see cref="ControlMethod"/> and JSON. A reply is <see cref="Success"/> and the result, or <see cref="Failure"/> and a
/// <see cref="ControlError"/>. A large request is sent in acknowledged parts, so that it neither blocks batches nor looks like silence.
/// </remarks>
internal sealed class ControlChannel(RequestConnection connection)
{
    public const byte Success = 0;
    public const byte Failure = 1;

    /// <summary>The largest body of a request, which is more than the largest topic message needs.</summary>
    public const int MaxBodyBytes = 64 << 20;

    private const int PartBytes = 64 << 10;
    private const int MaxUnacknowledgedParts = 16;

    private readonly Lock _lock = new();
    private Task _upload = Task.CompletedTask;

    public RequestConnection Connection => connection;

    /// <summary>Calls a method and reads its result.</summary>
    /// <exception cref="RequestLostException">No reply arrived, and the outcome is unknown.</exception>
    /// <exception cref="GridException">The silo rejected the call, or it was not sent.</exception>
    public async Task<T> CallAsync<T>(ControlMethod method, byte[] body, JsonTypeInfo<T> result)
    {
        byte[] reply = await CallAsync(method, body).ConfigureAwait(false);
        return JsonSerializer.Deserialize(reply.AsSpan(1), result)!;
    }

    /// <summary>Calls a method, as the other overload does, and returns the whole reply.</summary>
    public async Task<byte[]> CallAsync(ControlMethod method, byte[] body)
    {
        byte[] reply = await (body.Length <= PartBytes ? Send(method, body) : QueueUpload(method, body)).ConfigureAwait(false);
        return reply is [Success, ..]
            ? reply
            : throw JsonSerializer.Deserialize(reply.AsSpan(1), ControlJson.Default.ControlError)!.ToException();
    }

    /// <summary>Sends a request without a purpose of its own, so that the connection closes if the silo is silent.</summary>
    public void Ping() => _ = Send(ControlMethod.Ping, []);

    /// <summary>The silo joins the parts in the order of their arrival, so uploads take turns.</summary>
    private Task<byte[]> QueueUpload(ControlMethod method, byte[] body)
    {
        lock (_lock)
        {
            Task<Task<byte[]>> upload = UploadAsync(_upload, method, body);
            _upload = upload;
            return upload.Unwrap();
        }
    }

    private async Task<Task<byte[]>> UploadAsync(Task previous, ControlMethod method, byte[] body)
    {
        await previous.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ForceYielding);
        Queue<Task> window = [];
        try
        {
            for (int sent = 0; sent < body.Length; sent += PartBytes)
            {
                window.Enqueue(Send(ControlMethod.Part, body.AsSpan(sent, Math.Min(PartBytes, body.Length - sent))));
                if (window.Count == MaxUnacknowledgedParts)
                    await window.Dequeue().ConfigureAwait(false);
            }

            await Task.WhenAll(window).ConfigureAwait(false);
        }
        catch (Exception fault) when (connection.IsOpen)
        {
            // The silo would take the parts so far for the beginning of the next upload.
            connection.Close(fault);
            throw;
        }

        return Send(method | ControlMethod.AfterParts, []);
    }

    private Task<byte[]> Send(ControlMethod method, ReadOnlySpan<byte> body)
    {
        Reply reply = new();
        PooledBuffer request = Frame.Copy(body);
        if (!connection.TrySend(FrameKind.Control, request, reply, inline: false, [(byte)method]))
        {
            request.ReleaseReceived();
            reply.OnFault(new IOException("The connection to the silo is closed or full."), wasSent: false);
        }

        return reply.Task;
    }

    private sealed class Reply() : TaskCompletionSource<byte[]>(TaskCreationOptions.RunContinuationsAsynchronously), IReplyReceiver
    {
        public void OnReply(ReadOnlySpan<byte> reply, ref IContinuations? continuations) => SetResult(reply.ToArray());

        public void OnFault(Exception fault, bool wasSent)
        {
            SetException(
                wasSent ? new RequestLostException(fault.Message) : new GridUnavailableException(fault.Message) { IsRejected = true });

            // Pings and abandoned calls have no observer.
            _ = Task.Exception;
        }
    }
}
