using System.Diagnostics;
using System.Net;
using System.Runtime.InteropServices;

namespace Grid.Harness.Networks;

/// <summary>An Ethernet switch that joins network namespaces with the same short round trip between any two.</summary>
/// <remarks>
/// Many kernels lack netem. With a <see cref="LinkImpairment"/> for each host, a frame would pass two relays that count whole milliseconds,
/// so this switch forwards each frame once, on one thread.
/// </remarks>
internal sealed partial class DelaySwitch : IDisposable
{
    private const int NetworkBits = 24;
    private const int MaxFrameBytes = 2048;
    private const int MaxQueuedFrames = 16_384;
    private const int MacBytes = 6;

    /// <summary>The hosts share the cores with the switch, and must not delay it.</summary>
    private const int Niceness = -15;

    private static readonly TimeSpan StopCheck = TimeSpan.FromMilliseconds(50);

    private readonly List<TapDevice> _ports = [];
    private Thread? _thread;
    private volatile bool _isStopped;

    /// <summary>Returns the address of a host.</summary>
    public static IPAddress AddressOf(int host) => new([10, 199, 41, (byte)(host + 1)]);

    /// <summary>Gives each namespace an interface, and starts to forward. Call this once.</summary>
    /// <param name="hosts">The namespaces.</param>
    /// <param name="own">The one in which this process runs.</param>
    /// <param name="roundTrip">The added round-trip time.</param>
    public async Task StartAsync(IReadOnlyList<NetworkNamespace> hosts, NetworkNamespace own, TimeSpan roundTrip)
    {
        foreach ((int index, NetworkNamespace host) in hosts.Index())
        {
            TapDevice port = new($"grid{index}");
            _ports.Add(port);

            // The last byte of the MAC address is the number of the port.
            await own.IpAsync("link", "set", port.Name, "address", $"02:00:00:00:01:{index:x2}", "netns", host.Name);
            await host.SetUpAsync(port.Name, AddressOf(index), NetworkBits);
        }

        _thread = new Thread(() => Forward([.. _ports], roundTrip / 2)) { IsBackground = true, Name = "switch" };
        _thread.Start();
    }

    public void Dispose()
    {
        _isStopped = true;
        _thread?.Join();
        _ports.ForEach(static port => port.Dispose());
    }

    private static void Deliver(TapDevice[] ports, int source, byte[] frame)
    {
        bool isMulticast = (frame[0] & 1) != 0;
        for (int port = 0; port < ports.Length; port++)
        {
            if (isMulticast ? port != source : port == frame[MacBytes - 1])
                ports[port].Send(frame);
        }
    }

    /// <summary>On Linux, a process ID of 0 selects only the calling thread.</summary>
    [LibraryImport("libc", EntryPoint = "setpriority")]
    private static partial int SetPriority(int kind, int process, int niceness);

    private void Forward(TapDevice[] ports, TimeSpan delay)
    {
        _ = SetPriority(kind: 0, process: 0, Niceness);
        Queue<(TimeSpan Due, int Source, byte[] Bytes)> frames = new();
        byte[] buffer = new byte[MaxFrameBytes];
        bool[] hasFrame = new bool[ports.Length];
        var clock = Stopwatch.StartNew();
        while (!_isStopped)
        {
            TapDevice.WaitForAny(ports, frames.Count > 0 ? frames.Peek().Due - clock.Elapsed : StopCheck, hasFrame);
            for (int port = 0; port < ports.Length; port++)
            {
                if (hasFrame[port] && ports[port].Receive(buffer) is >= MacBytes and var length && frames.Count < MaxQueuedFrames)
                    frames.Enqueue((clock.Elapsed + delay, port, buffer[..length]));
            }

            while (frames.Count > 0 && frames.Peek().Due <= clock.Elapsed)
            {
                (_, int source, byte[] frame) = frames.Dequeue();
                Deliver(ports, source, frame);
            }
        }
    }
}
