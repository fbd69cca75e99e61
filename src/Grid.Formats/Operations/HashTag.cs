namespace Grid.Formats.Operations;

/// <summary>The bytes between a key's first <c>{</c> and the next <c>}</c>. If there are any, they alone select the key's shard.</summary>
internal static class HashTag
{
    /// <summary>Gets the tag of a key and returns whether it has one.</summary>
    public static bool TryGet(ReadOnlySpan<byte> key, out ReadOnlySpan<byte> tag)
    {
        tag = default;
        int open = key.IndexOf((byte)'{');
        if (open < 0)
            return false;
        ReadOnlySpan<byte> rest = key[(open + 1)..];
        int length = rest.IndexOf((byte)'}');
        if (length <= 0)
            return false;
        tag = rest[..length];
        return true;
    }
}
