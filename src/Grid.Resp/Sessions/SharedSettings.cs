namespace Grid.Resp.Sessions;

/// <summary>A value of CONFIG SET.</summary>
/// <param name="Name">The setting, in lowercase.</param>
/// <param name="Stamp">Orders the changes of the setting on all silos.</param>
/// <param name="Value">The value, which has been validated.</param>
internal sealed record SettingChange(string Name, long Stamp, string Value);

/// <summary>The values of CONFIG SET. Silos exchange them, and the latest change of each setting wins on all. Thread-safe.</summary>
internal sealed class SharedSettings(TimeProvider time)
{
    private readonly Dictionary<string, SettingChange> _latest = new(StringComparer.Ordinal);

    public SettingChange[] All
    {
        get
        {
            lock (_latest)
                return [.. _latest.Values];
        }
    }

    /// <summary>Returns a stamp that follows every known one, even if this silo's clock is behind.</summary>
    public long NextStamp() => All.Select(static change => change.Stamp + 1).Append(time.GetUtcNow().UtcTicks).Max();

    public string? Find(string name)
    {
        lock (_latest)
            return _latest.GetValueOrDefault(name)?.Value;
    }

    /// <summary>Adopts a change unless a later one is known.</summary>
    /// <param name="change">The change.</param>
    /// <param name="apply">Puts an adopted value into effect. It is called under a lock, so values take effect in order.</param>
    public Task MergeAsync(SettingChange change, Func<Task> apply)
    {
        lock (_latest)
        {
            if (_latest.TryGetValue(change.Name, out SettingChange? known)
                && (known.Stamp > change.Stamp || (known.Stamp == change.Stamp && string.CompareOrdinal(known.Value, change.Value) >= 0)))
            {
                return Task.CompletedTask;
            }

            _latest[change.Name] = change;
            return apply();
        }
    }
}
