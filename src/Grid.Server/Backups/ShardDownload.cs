using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using Grid.Client.Contracts.Operator;
using Grid.Formats.Buffers;
using Grid.Server.Backups.Stores;

namespace Grid.Server.Backups;

/// <summary>Receives one file from a silo as the parts that a store writes, and measures it.</summary>
/// <param name="grain">A backup that has begun.</param>
/// <param name="onSent">Receives the number of entries or mutations so far.</param>
internal sealed class ShardDownload(IBackupGrain grain, Action<long> onSent) : IDisposable
{
    private readonly IncrementalHash _hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
    private readonly PooledBuffer _part = PooledBuffer.Rent(1 << 20);

    public long Bytes { get; private set; }

    public string Sha256 => Convert.ToHexStringLower(_hash.GetCurrentHash());

    public async IAsyncEnumerable<ArraySegment<byte>> ReadPartsAsync([EnumeratorCancellation] CancellationToken cancellation)
    {
        BackupPiece piece;
        do
        {
            piece = await grain.NextAsync().AsTask().WaitAsync(cancellation);
            if (piece.Bytes is { } bytes)
            {
                _part.Write(bytes.Span);
                _hash.AppendData(bytes.Span);
                Bytes += bytes.Length;
                bytes.ReleaseReceived();
            }

            onSent(piece.Sent);
            if (_part.Length >= IBackupStore.PartBytes || (piece.Done && _part.Length > 0))
            {
                MemoryMarshal.TryGetArray(_part.Memory, out ArraySegment<byte> part);
                yield return part;
                _part.Truncate(0);
            }
        }
        while (!piece.Done);
    }

    public void Dispose()
    {
        _hash.Dispose();
        _part.Release();
    }
}
