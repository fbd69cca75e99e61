using System.Net.Sockets;
using Grid.Client.Security;
using Grid.Transport.Sockets;
using Microsoft.AspNetCore.Connections;

namespace Grid.Consensus;

/// <summary>Passes connections to voters through the outbound middleware that Orleans' own connections pass.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class VoterConnector
{
    private readonly Lazy<ConnectionDelegate> _pipeline;

    private VoterConnector(Func<ConnectionDelegate> build) => _pipeline = new Lazy<ConnectionDelegate>(build);

    /// <summary>Creates the connector of a silo.</summary>
    /// <param name="buildOutbound">Wraps a handler in the silo's outbound middleware. It is called for the first connection.</param>
    public static VoterConnector ForSilo(Func<ConnectionDelegate, ConnectionDelegate> buildOutbound) =>
        new(() => buildOutbound(HandOverAsync));

    /// <summary>Creates the connector of a command, whose only middleware is Grid's TLS.</summary>
    public static VoterConnector ForCommand(ClusterSecurity security) => new(() => EncryptedTransport.Around(HandOverAsync, security));

    /// <summary>Returns whether this class opened a connection.</summary>
    public static bool Owns(ConnectionContext context) => context.Features.Get<Opening>() is not null;

    /// <summary>Runs the middleware on a connected socket. The caller disposes the socket on failure, and the stream otherwise.</summary>
    /// <exception cref="IOException">The middleware refused the connection.</exception>
    public async Task<Stream> OpenAsync(Socket socket, CancellationToken cancellation)
    {
        SocketConnection context = new(socket);
        Opening opening = new();
        context.Features.Set(opening);

        // Middleware can block on a service that waits for this call (see EarlierSilos), so it must not run on the caller's stack.
        _ = Task.Run(() => RunAsync(context, opening), CancellationToken.None);
        try
        {
            await ((Task)opening.Task).WaitAsync(cancellation).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            if (!opening.TrySetCanceled(cancellation) && opening.Task.IsCompletedSuccessfully)
                (await opening.Task.ConfigureAwait(false)).Dispose();
            throw;
        }

        return await opening.Task.ConfigureAwait(false);
    }

    /// <summary>The end of the pipeline. Middleware tears down its transport when this returns, so it waits for the stream.</summary>
    private static Task HandOverAsync(ConnectionContext context)
    {
        ConnectionStream stream = new(context);
        if (!context.Features.Get<Opening>()!.TrySetResult(stream))
            stream.Dispose();
        return stream.Released;
    }

    private async Task RunAsync(SocketConnection context, Opening opening)
    {
        try
        {
            await using (context.ConfigureAwait(false))
                await _pipeline.Value(context).ConfigureAwait(false);
            opening.TrySetException(new IOException($"the application's connection middleware closed the connection to {context.RemoteEndPoint}"));
        }
        catch (Exception failure)
        {
            // After the opening, the user of the stream sees the failure there.
            opening.TrySetException(failure as IOException ?? new IOException(failure.Message, failure));
        }
    }

    private sealed class Opening() : TaskCompletionSource<Stream>(TaskCreationOptions.RunContinuationsAsynchronously);
}
