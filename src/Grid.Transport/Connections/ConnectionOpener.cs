using Grid.Transport.Frames;
using Grid.Transport.Sockets;
using Microsoft.AspNetCore.Connections;

namespace Grid.Transport.Connections;

/// <summary>Opens one <see cref="RequestConnection"/>: runs its owner's middleware, such as TLS and login, and then the handshake.</summary>
/// <param name="text">The text of the handshake.</param>
/// <param name="work">The work queue of the connection.</param>
/// <param name="time">The clock of the connection.</param>
/// <param name="cancellation">Cancels the opening. It has no effect on an open connection.</param>
public sealed class ConnectionOpener(string text, IWorkQueue work, TimeProvider time, CancellationToken cancellation)
{
    private readonly TaskCompletionSource<RequestConnection> _opened = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Creates the handler of the silo's requests, which makes the connection duplex. Null to accept no requests.</summary>
    public Func<ConnectionContext, ServedConnection>? Serve { get; init; }

    /// <inheritdoc cref="RequestConnection.IsFallback"/>
    public bool IsFallback { get; init; }

    /// <summary>The lane whose shards the connection serves, or null to leave the choice of a thread to each side.</summary>
    public int? Lane { get; init; }

    /// <summary>Checks the silo's handshake, even a rejection, and throws to refuse the silo. Null to accept any.</summary>
    public Func<Handshake, Task>? Verify { get; init; }

    /// <summary>Peeks at the first bytes of the response, and throws if they explain why no handshake follows. It can be null.</summary>
    public Func<ConnectionContext, CancellationToken, Task>? Inspect { get; init; }

    /// <summary>The terminal step of a pipeline that is passed to <see cref="OpenAsync"/>.</summary>
    public static Task HandshakeAsync(ConnectionContext context) => context.Features.Get<ConnectionOpener>()!.RunAsync(context);

    /// <summary>Runs <paramref name="pipeline"/> on <paramref name="context"/>, which is disposed when the connection closes.</summary>
    /// <exception cref="Exception">The middleware failed, or the silo rejected the connection.</exception>
    public Task<RequestConnection> OpenAsync(ConnectionContext context, ConnectionDelegate pipeline)
    {
        context.Features.Set(this);
        _ = RunPipelineAsync(context, pipeline);
        return _opened.Task;
    }

    private async Task RunPipelineAsync(ConnectionContext context, ConnectionDelegate pipeline)
    {
        try
        {
            await using (context.ConfigureAwait(false))
                await pipeline(context).ConfigureAwait(false);
            _opened.TrySetException(new IOException($"The connection to {context.RemoteEndPoint} was closed before the handshake."));
        }
        catch (Exception fault)
        {
            // An open connection has already reported the failure to its requests.
            _opened.TrySetException(fault);
        }
    }

    private async Task RunAsync(ConnectionContext context)
    {
        Handshake request = new(Handshake.CurrentVersion, IsRejected: false, text);
        await context.Transport.Output.WriteAsync(request.ToBytes(), cancellation).ConfigureAwait(false);
        if (Inspect is not null)
            await Inspect(context, cancellation).ConfigureAwait(false);
        Handshake response = await Handshake.ReadAsync(context.Transport.Input, cancellation).ConfigureAwait(false);
        if (Verify is not null)
            await Verify(response).ConfigureAwait(false);
        if (response.IsRejected)
            throw new IOException($"The silo at {context.RemoteEndPoint} rejected the connection: {response.Text}");
        if (Lane is { } lane)
            await JoinLaneAsync(context, lane).ConfigureAwait(false);
        (context as SocketConnection)?.ReadInline();
        if (Serve is not null)
        {
            ServedConnection served = Serve(context);
            _opened.TrySetResult(served.MakeDuplex(time, isOpener: true));
            await served.RunAsync().ConfigureAwait(false);
            return;
        }

        RequestConnection connection = new(context.Transport, work, time)
        {
            Silo = response.FindSilo(),
            IsFallback = IsFallback,
            Socket = context as SocketConnection,
        };
        connection.Start();
        _opened.TrySetResult(connection);
        await connection.Ended.ConfigureAwait(false);
    }

    private async Task JoinLaneAsync(ConnectionContext context, int lane)
    {
        (context as SocketConnection)?.MoveToLane(lane);
        byte[] frame = new byte[Frame.HeaderBytes];
        Frame.WriteHeader(frame, FrameKind.Lane, lane, payloadBytes: 0);
        await context.Transport.Output.WriteAsync(frame, cancellation).ConfigureAwait(false);
    }
}
