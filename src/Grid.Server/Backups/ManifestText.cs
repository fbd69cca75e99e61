using System.Security.Cryptography;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Serialization;
using Grid.Formats.Mutations;

namespace Grid.Server.Backups;

/// <summary>Serializes a manifest as JSON. The last field is the SHA-256 hash of all preceding text.</summary>
internal static class ManifestText
{
    private const string ChecksumField = ",\n  \"sha256\": \"";

    public static readonly JsonSerializerOptions Json = new(JsonSerializerDefaults.Web)
    {
        WriteIndented = true,
        NewLine = "\n",
        Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping,
        RespectNullableAnnotations = true,
        Converters = { new JsonStringEnumConverter(JsonNamingPolicy.CamelCase, allowIntegerValues: false) },
    };

    public static string Write(BackupManifest manifest)
    {
        string text = JsonSerializer.Serialize(manifest, Json)[..^"\n}".Length];
        return $"{text}{ChecksumField}{Checksum(text)}\"\n}}\n";
    }

    /// <param name="text">The manifest text.</param>
    /// <param name="name">The file name, for error messages.</param>
    /// <exception cref="BackupException">The text is corrupt, is not a manifest, or has an unknown format version.</exception>
    public static BackupManifest Read(string text, string name)
    {
        try
        {
            using JsonDocument json = JsonDocument.Parse(text);
            if (json.RootElement.ValueKind != JsonValueKind.Object || !json.RootElement.TryGetProperty("format", out JsonElement format) || !format.TryGetInt32(out int edition))
                throw new BackupException($"{name} is not a backup manifest");
            if (edition != BackupManifest.CurrentFormat)
                throw new BackupException($"{name} has format {edition}, which this release does not support; use a newer version of grid");
            int end = text.LastIndexOf(ChecksumField, StringComparison.Ordinal);
            if (end < 0 || json.RootElement.GetProperty("sha256").GetString() != Checksum(text[..end]))
                throw new BackupException($"{name} is corrupt: checksum mismatch");
            BackupManifest manifest = json.Deserialize<BackupManifest>(Json)!;
            return Problem(manifest) is { } problem ? throw new BackupException($"{name} is inconsistent: {problem}") : manifest;
        }
        catch (Exception corrupt) when (corrupt is JsonException or KeyNotFoundException or InvalidOperationException)
        {
            throw new BackupException($"{name} is corrupt: the JSON is invalid or incomplete", corrupt);
        }
    }

    private static string Checksum(string text) => Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(text)));

    private static string? Problem(BackupManifest manifest)
    {
        for (int i = 0; i < manifest.Shards.Count; i++)
        {
            ShardBackup shard = manifest.Shards[i];
            if (shard.Shard != i)
                return $"shard {shard.Shard} is listed in the position of shard {i}";
            if (shard.Files.Count == 0 || shard.Files[0].Kind != BackupFileKind.Base || shard.Files.Skip(1).Any(static file => file.Kind != BackupFileKind.Mutations))
                return $"the files of shard {i} are not a checkpoint followed by mutations";
            LogPosition last = LogPosition.Start;
            foreach (BackupFile file in shard.Files)
            {
                if (!BackupNames.IsData(file.Name))
                    return $"'{file.Name}' is not a valid backup file name";
                if (file.Position() < last)
                    return $"{file.Name} goes back from {last} to {file.Position()}";
                last = file.Position();
            }

            if (last != shard.Position())
                return $"the files of shard {i} end at {last}, not at {shard.Position()}";
        }

        return manifest.Shards.Count == 0 ? "it has no shards" : null;
    }
}

/// <summary>
/// The exception thrown when a backup cannot be read or written. The message names the file and the cause, and has no trailing period.
/// </summary>
internal sealed class BackupException(string message, Exception? cause = null) : Exception(message, cause);
