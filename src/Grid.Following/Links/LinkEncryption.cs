using Microsoft.Extensions.Logging;

namespace Grid.Following.Links;

/// <summary>Keeps the credentials of stored links encrypted, and their keys on every silo. Thread-safe.</summary>
/// <remarks>Version 0.3.0 stored them in plain text, so the loop encrypts such links.</remarks>
internal sealed partial class LinkEncryption(ILinkHost host, TimeProvider time, ILogger logger)
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(2);

    private readonly LinkKeys _keys = new(host.KeyFile);
    private volatile bool _isUnsaved;

    /// <summary>Returns a link as it is to be stored.</summary>
    public async Task<FollowLink> EncryptAsync(FollowLink link)
    {
        if (!LinkKeys.IsExposed(link))
            return link;
        await ProvideKeyAsync().ConfigureAwait(false);
        return _keys.Encrypt(link);
    }

    /// <summary>Like <see cref="DecryptAsync"/>, without fetching a missing key from other silos.</summary>
    public FollowLink DecryptLocally(FollowLink link) => _keys.Decrypt(link);

    /// <inheritdoc cref="LinkKeys.Decrypt"/>
    public async Task<FollowLink> DecryptAsync(FollowLink link)
    {
        if (_keys.LacksKeyOf(link))
            await ExchangeWithAllAsync().ConfigureAwait(false);
        return _keys.Decrypt(link);
    }

    /// <summary>Adds keys to this silo's, and returns all of them.</summary>
    public byte[][] Merge(byte[][] keys)
    {
        try
        {
            _keys.Merge(keys);
            _isUnsaved = false;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            if (!_isUnsaved)
                LogNotSaved(failure.Message);
            _isUnsaved = true;
        }

        return _keys.All;
    }

    public async Task RunAsync(CancellationToken stopping)
    {
        while (true)
        {
            Task changed = host.NextChange;
            FollowLink[] links = host.Current.Links;

            // Every silo needs the keys before the others stop, and not only when it runs a link.
            if (_isUnsaved || links.Any(_keys.LacksKeyOf))
                await ExchangeWithAllAsync().ConfigureAwait(false);
            foreach (FollowLink link in links.Where(LinkKeys.IsExposed))
                await TryMigrateAsync(link).ConfigureAwait(false);
            bool isPending = _isUnsaved || links.Any(link => LinkKeys.IsExposed(link) || _keys.LacksKeyOf(link));
            await (isPending ? Task.Delay(RetryInterval, time, stopping) : changed.WaitAsync(stopping)).ConfigureAwait(false);
        }
    }

    /// <summary>Encrypts a stored link without interrupting its run. Its only copy of the password must not depend on one silo.</summary>
    private async Task TryMigrateAsync(FollowLink link)
    {
        if (!await ProvideKeyAsync().ConfigureAwait(false))
            return;
        try
        {
            await host.ChangeAsync(link.Name, state => state.FindLink(link.Name) is { } stored && LinkKeys.IsExposed(stored)
                ? _keys.Encrypt(stored)
                : state.FindLink(link.Name)).ConfigureAwait(false);
        }
        catch (Exception failure)
        {
            // Each storage provider has its own exceptions.
            LogNotMigrated(link.Name, failure.Message);
        }
    }

    /// <summary>Ensures that this silo has a key, and returns whether all active silos have it too.</summary>
    private async Task<bool> ProvideKeyAsync()
    {
        if (_keys.All.Length == 0)
            await ExchangeWithAllAsync().ConfigureAwait(false);
        if (_keys.All.Length == 0)
            Merge([LinkKeys.NewKey()]);
        return await ExchangeWithAllAsync().ConfigureAwait(false) && !_isUnsaved;
    }

    /// <returns>Whether all active silos responded.</returns>
    private async Task<bool> ExchangeWithAllAsync()
    {
        byte[][] own = Merge([]);
        IEnumerable<string> others = host.ActiveSilos.Where(silo => silo != host.LocalSilo);
        return !(await Task.WhenAll(others.Select(silo => TryExchangeAsync(silo, own))).ConfigureAwait(false)).Contains(false);
    }

    private async Task<bool> TryExchangeAsync(string silo, byte[][] own)
    {
        if (await host.ExchangeKeysAsync(silo, own).ConfigureAwait(false) is not { } theirs)
            return false;
        Merge(theirs);
        return true;
    }

    [LoggerMessage(EventId = 4804, Level = LogLevel.Warning,
        Message = "Failed to read or save the keys for the credentials of links; retrying: {Reason}")]
    private partial void LogNotSaved(string reason);

    [LoggerMessage(EventId = 4805, Level = LogLevel.Warning,
        Message = "Failed to encrypt the stored credentials of link '{Link}'; retrying: {Reason}")]
    private partial void LogNotMigrated(string link, string reason);
}
