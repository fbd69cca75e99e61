using Grid.Formats.Rdb;

namespace Grid.Resp.Hosting;

/// <summary>The contents of an RDB file for a Redis client.</summary>
/// <param name="HasKeys">Whether it has the keys of all databases.</param>
/// <param name="Functions">The code of its function libraries.</param>
/// <param name="FieldExpiry">The encoding of hashes with expiring fields.</param>
internal sealed record SnapshotContents(bool HasKeys, IReadOnlyList<byte[]> Functions, FieldExpiryEncoding FieldExpiry);
