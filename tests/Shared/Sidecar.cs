using System.Buffers.Binary;
using System.ComponentModel;
using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Grid.Testing;

/// <summary>The proxy of a service mesh. It accepts every outgoing connection of its pod, and only then tries the destination.</summary>
/// <remarks>It runs in the test's process, with sockets in the pod's network namespace.</remarks>
internal sealed partial class Sidecar : IAsyncDisposable
{
    private const int Port = 15001;

    /// <summary>Exempts the sidecar's own connections from the redirection.</summary>
    private const int Mark = 1;

    /// <summary>CLONE_NEWNET.</summary>
    private const int NetworkNamespaceType = 0x40000000;

    /// <summary>SOL_SOCKET and SO_MARK.</summary>
    private static readonly (int Level, int Name) MarkOption = (1, 36);

    /// <summary>SOL_IP and SO_ORIGINAL_DST.</summary>
    private static readonly (int Level, int Name) DestinationOption = (0, 80);

    /// <summary>The default of Istio.</summary>
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(10);

    private readonly CancellationTokenSource _ended = new();
    private readonly string _namespaceFile;
    private readonly Task _accepting;

    private Sidecar(string namespaceFile, Socket listener)
    {
        _namespaceFile = namespaceFile;
        _accepting = AcceptAsync(listener);
    }

    /// <summary>Returns the nftables rules that redirect the connections of a pod to its sidecar.</summary>
    public static string RulesFor(IPAddress pod) => $$"""
        table ip mesh {
            chain outgoing {
                type nat hook output priority -100
                meta mark {{Mark}} return
                ip daddr != { {{IPAddress.Loopback}}, {{pod}} } ip protocol tcp redirect to :{{Port}}
            }
        }
        """;

    /// <summary>Starts the sidecar in the network namespace of a file.</summary>
    public static async Task<Sidecar> StartAsync(string namespaceFile)
    {
        Socket listener = await CreateSocketAsync(namespaceFile);
        listener.Bind(new IPEndPoint(IPAddress.Loopback, Port));
        listener.Listen();
        return new Sidecar(namespaceFile, listener);
    }

    /// <summary>Connects to an address as the pod would, and completes when the connection is accepted.</summary>
    public async Task ConnectAsync(IPEndPoint destination)
    {
        using Socket socket = await CreateSocketAsync(_namespaceFile);
        await socket.ConnectAsync(destination);
    }

    public async ValueTask DisposeAsync()
    {
        await _ended.CancelAsync();
        await _accepting;
        _ended.Dispose();
    }

    /// <summary>A socket stays in the namespace of the thread that created it. That thread ends, so no other code runs there.</summary>
    private static Task<Socket> CreateSocketAsync(string namespaceFile)
    {
        TaskCompletionSource<Socket> created = new(TaskCreationOptions.RunContinuationsAsynchronously);
        new Thread(() =>
        {
            try
            {
                using SafeFileHandle file = File.OpenHandle(namespaceFile);
                if (SetNamespace(file, NetworkNamespaceType) != 0)
                    throw new Win32Exception(Marshal.GetLastPInvokeError());
                created.SetResult(new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp));
            }
            catch (Exception failure) when (failure is IOException or Win32Exception)
            {
                created.SetException(failure);
            }
        }).Start();
        return created.Task;
    }

    /// <summary>Reads the <c>sockaddr_in</c> to which the pod has connected.</summary>
    private static IPEndPoint DestinationOf(Socket redirected)
    {
        Span<byte> address = stackalloc byte[16];
        redirected.GetRawSocketOption(DestinationOption.Level, DestinationOption.Name, address);
        return new IPEndPoint(new IPAddress(address[4..8]), BinaryPrimitives.ReadUInt16BigEndian(address[2..]));
    }

    [LibraryImport("libc", EntryPoint = "setns", SetLastError = true)]
    private static partial int SetNamespace(SafeFileHandle file, int type);

    private async Task AcceptAsync(Socket listener)
    {
        List<Task> relays = [];
        try
        {
            while (true)
            {
                relays.Add(RelayAsync(await listener.AcceptAsync(_ended.Token)));
                relays.RemoveAll(static relay => relay.IsCompletedSuccessfully);
            }
        }
        catch (OperationCanceledException)
        {
            await Task.WhenAll(relays);
        }
        finally
        {
            listener.Dispose();
        }
    }

    private async Task RelayAsync(Socket accepted)
    {
        await using NetworkStream pod = new(accepted, ownsSocket: true);
        using Socket upstream = await CreateSocketAsync(_namespaceFile);
        upstream.SetRawSocketOption(MarkOption.Level, MarkOption.Name, BitConverter.GetBytes(Mark));
        upstream.NoDelay = true;
        accepted.NoDelay = true;
        using CancellationTokenSource closed = CancellationTokenSource.CreateLinkedTokenSource(_ended.Token);
        try
        {
            closed.CancelAfter(ConnectTimeout);
            await upstream.ConnectAsync(DestinationOf(accepted), closed.Token);
            closed.CancelAfter(Timeout.InfiniteTimeSpan);
            await using NetworkStream destination = new(upstream);
            Task[] directions = [pod.CopyToAsync(destination, closed.Token), destination.CopyToAsync(pod, closed.Token)];
            await Task.WhenAny(directions);
            await closed.CancelAsync();
            await Task.WhenAll(directions);
        }
        catch (Exception failure) when (failure is SocketException or IOException or OperationCanceledException)
        {
            // The pod sees only that its connection closes.
        }
    }
}
