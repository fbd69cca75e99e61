using Grid.Formats.Buffers;

namespace Grid.Resp.Sessions;

/// <summary>Limits the memory that all connections of a RESP port hold in unread replies and in commands that have not started.</summary>
/// <remarks>
/// From half of the limit, memory is scarce, and connections whose clients are behind take no more work. Commands in flight and messages
/// still add output, so above the limit the connection that holds the most is closed. Thread-safe.
/// </remarks>
/// <param name="maxBytes">The limit.</param>
internal sealed class RespBuffers(long maxBytes)
{
    /// <summary>Memory is counted in whole units of this size, so a connection that keeps up never takes the shared lock.</summary>
    public const long UnitBytes = 64 << 10;

    private const long MaxPauseOutputBytes = 64 << 20;

    /// <summary>Enough for the largest reply, if the heap has three times as much.</summary>
    private const long MinDefaultBytes = 128 << 20;

    private readonly Lock _lock = new();
    private readonly HashSet<Account> _holders = [];
    private readonly long _maxBytes = maxBytes;
    private readonly long _pauseOutputBytes = Math.Min(MaxPauseOutputBytes, maxBytes / 8);
    private long _bytes;

    /// <summary>A quarter of the memory that is available to the process.</summary>
    public static long DefaultMaxBytes => Math.Max(Heap.LimitBytes / 4, Heap.Cap(MinDefaultBytes, part: 3));

    public long Bytes => Volatile.Read(ref _bytes);

    public bool IsScarce => Bytes >= _maxBytes / 2;

    /// <summary>The unwritten output from which a connection starts no further command.</summary>
    public long PauseOutputBytes => IsScarce ? UnitBytes : _pauseOutputBytes;

    /// <summary>The memory of one connection. Each of its amounts must be set by one thread at a time.</summary>
    internal sealed class Account(RespBuffers buffers, IRespPeer peer) : IDisposable
    {
        private long _input;
        private long _unfinished;
        private long _output;
        private bool _isClosed;

        private IRespPeer Peer => peer;

        private long Bytes => _input + _unfinished + _output;

        public void SetInput(long bytes) => Set(ref _input, bytes);

        /// <summary>Sets the size of the command that is being received and of the transaction that is being queued.</summary>
        public void SetUnfinished(long bytes) => Set(ref _unfinished, bytes);

        public void SetOutput(long bytes) => Set(ref _output, bytes);

        /// <summary>Stops counting the connection, whose memory is about to be freed.</summary>
        public void Dispose()
        {
            lock (buffers._lock)
                Close();
        }

        private void Set(ref long amount, long bytes)
        {
            bytes &= -UnitBytes;
            if (bytes != amount)
                Change(ref amount, bytes)?.Peer.Close($"it held the most of the {buffers._maxBytes >> 20} MiB that the RESP port can buffer");
        }

        /// <returns>The connection to close, if the limit is exceeded.</returns>
        private Account? Change(ref long amount, long bytes)
        {
            lock (buffers._lock)
            {
                (long growth, amount) = (bytes - amount, bytes);
                if (_isClosed)
                    return null;
                buffers._bytes += growth;
                _ = Bytes > 0 ? buffers._holders.Add(this) : buffers._holders.Remove(this);
                Account? largest = buffers._bytes > buffers._maxBytes ? buffers._holders.MaxBy(static one => one.Bytes) : null;
                largest?.Close();
                return largest;
            }
        }

        private void Close()
        {
            _isClosed = true;
            if (buffers._holders.Remove(this))
                buffers._bytes -= Bytes;
        }
    }
}
