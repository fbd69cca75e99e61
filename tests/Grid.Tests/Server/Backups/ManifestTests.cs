using System.Runtime.CompilerServices;
using Grid.Node.Disks;
using Grid.Server.Backups;
using Xunit;

namespace Grid.Tests.Server.Backups;

/// <summary>Tests manifests, and a golden format 1 backup folder that every later release must restore.</summary>
public sealed class ManifestTests
{
    private const string Name = "backup-000002.json";

    [Fact]
    public async Task A_folder_of_format_1_is_restored()
    {
        using FileFolder folder = FileFolder.OpenToRead(Golden());
        Assert.Equal(["all/a=1 until 4102444800000", "all/b=2"], await BackupTesting.RestoreAsync(folder, 1));
        Assert.Equal(["all/a=1", "all/c=3 until 4102444800000", "users/b=4"], await BackupTesting.RestoreAsync(folder, 2));
    }

    [Fact]
    public void A_manifest_is_written_as_it_was_read()
    {
        string text = Text();
        Assert.Equal(text, ManifestText.Write(ManifestText.Read(text, Name)));
    }

    [Fact]
    public void Any_modification_is_detected()
    {
        string text = Text();
        for (int at = 0; at < text.LastIndexOf('"'); at++)
        {
            string corrupt = $"{text[..at]}{(char)(text[at] ^ 1)}{text[(at + 1)..]}";
            Assert.Contains(Name, Assert.Throws<BackupException>(() => ManifestText.Read(corrupt, Name)).Message);
        }

        Assert.Throws<BackupException>(() => ManifestText.Read(text[..(text.Length / 2)], Name));
        Assert.Throws<BackupException>(() => ManifestText.Read("", Name));
    }

    [Theory]
    [InlineData("{}", "backup-000002.json is not a backup manifest")]
    [InlineData("[]", "backup-000002.json is not a backup manifest")]
    [InlineData("{\"format\": 2, \"what\": [1]}", "backup-000002.json has format 2, which this release does not support; use a newer version of grid")]
    public void A_manifest_of_another_format_is_reported(string text, string expected) =>
        Assert.Equal(expected, Assert.Throws<BackupException>(() => ManifestText.Read(text, Name)).Message);

    [Fact]
    public void An_inconsistent_one_is_rejected()
    {
        BackupManifest right = ManifestText.Read(Text(), Name);
        ShardBackup shard = right.Shards[1];
        Refused("no shards", right with { Shards = [] });
        Refused("in the position of shard 0", right with { Shards = [shard] });
        Refused("not a checkpoint followed by mutations", With(shard with { Files = [] }));
        Refused("not a checkpoint followed by mutations", With(shard with { Files = [.. shard.Files.Reverse()] }));
        Refused("'../secret' is not a valid backup file name", With(shard with { Files = [shard.Files[0] with { Name = "../secret" }] }));
        Refused("end at", With(shard with { Offset = shard.Offset + 1 }));
        Refused("goes back", With(shard with { Files = [shard.Files[0], shard.Files[1] with { Epoch = 1, Offset = 1 }] }));

        BackupManifest With(ShardBackup changed) => right with { Shards = [right.Shards[0], changed] };

        static void Refused(string why, BackupManifest manifest) =>
            Assert.Contains(why, Assert.Throws<BackupException>(() => ManifestText.Read(ManifestText.Write(manifest), Name)).Message);
    }

    private static string Text() => File.ReadAllText(Path.Combine(Golden(), Name));

    private static string Golden([CallerFilePath] string file = "") => Path.Combine(Path.GetDirectoryName(file)!, "Format1");
}
