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

    /// <summary>Enough for the largest reply.</summary>
    private const long MinDefaultBytes = 128 << 20;

    private readonly Lock _lock = new();
    private readonly HashSet<Account> _holders = [];
    private readonly long _maxBytes = maxBytes;
    private readonly long _pauseOutputBytes = Math.Min(MaxPauseOutputBytes, maxBytes / 8);
    private long _bytes;

    /// <summary>A quarter of the memory that is available to the process.</summary>
    public static long DefaultMaxBytes => Math.Max(GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / 4, MinDefaultBytes);

    public long Bytes => Volatile.Read(ref _bytes);

    public bool IsScarce => Bytes >= _maxBytes / 2;

    /// <summary>The unwritten output from which a connection starts no further command.</summary>
    public long PauseOutputBytes => IsScarce ? UnitBytes : _pauseOutputBytes;

    /// <summary>The memory of one connection. Each of its two amounts must be set by one thread at a time.</summary>
    internal sealed class Account(RespBuffers buffers, IRespPeer peer) : IDisposable
    {
        private long _input;
        private long _output;
        private bool _isClosed;

        private IRespPeer Peer => peer;

        public void SetInput(long bytes) => Set(ref _input, bytes);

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
                _ = _input + _output > 0 ? buffers._holders.Add(this) : buffers._holders.Remove(this);
                Account? largest = buffers._bytes > buffers._maxBytes ? buffers._holders.MaxBy(static one => one._input + one._output) : null;
                largest?.Close();
                return largest;
            }
        }

        private void Close()
        {
            _isClosed = true;
            if (buffers._holders.Remove(this))
                buffers._bytes -= _input + _output;
        }
    }
}
