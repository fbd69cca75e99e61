using System.Text;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Formats.Operations;
using Grid.Server.Terminals;

namespace Grid.Server.Commands.Backups;

/// <summary>Gives restored keyspaces the key encodings of the backup. It is safe to repeat.</summary>
/// <remarks>The keyspace of the encodings stays open, because it also describes other keyspaces, and even a reader adds to it.</remarks>
internal sealed class KeyEncodingRestorer(IGrid grid, IReadOnlyDictionary<string, byte[]> saved, RestoreMode mode)
{
    private readonly IKeyspace _encodings = grid.GetKeyspace(FeatureKeyspaces.KeyEncodings);

    public async Task RestoreAsync(IEnumerable<TargetKeyspace> keyspaces, CancellationToken cancellation)
    {
        foreach (TargetKeyspace keyspace in keyspaces)
        {
            try
            {
                await RestoreRetry.RunAsync(() => RestoreAsync(keyspace, cancellation), cancellation);
            }
            catch (GridException refused) when (refused is GridAccessDeniedException or GridCommandException)
            {
                if (saved.ContainsKey(keyspace.Name))
                    Terminal.Note($"warning: did not restore the key encoding of '{keyspace.Name}': {refused.Message}");
            }
        }
    }

    private async Task RestoreAsync(TargetKeyspace keyspace, CancellationToken cancellation)
    {
        byte[] key = Encoding.UTF8.GetBytes(keyspace.Name);
        bool keepsEntries = keyspace.Entries > 0 && mode is RestoreMode.Missing or RestoreMode.Overwrite;
        SetOptions options = keepsEntries && mode == RestoreMode.Missing ? SetOptions.IfAbsent : default;
        if (saved.TryGetValue(keyspace.Name, out byte[]? encoding))
            await _encodings.SetAsync(key, encoding, options, cancellationToken: cancellation);
        else if (!keepsEntries)
            await _encodings.DeleteAsync(key, cancellationToken: cancellation);
    }
}
