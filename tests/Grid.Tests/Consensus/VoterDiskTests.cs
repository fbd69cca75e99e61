using Grid.Consensus;
using Grid.Replication.Consensus;
using Xunit;

namespace Grid.Tests.Consensus;

/// <summary>Checks that a restarted voter either retains everything that it acknowledged or gets a new identity.</summary>
public sealed class VoterDiskTests : IDisposable
{
    private static readonly Guid Cluster = Guid.NewGuid();

    private readonly DirectoryInfo _home = Directory.CreateTempSubdirectory("grid-voter-");

    public void Dispose() => _home.Delete(recursive: true);

    [Fact]
    public void The_state_and_the_voter_ID_survive_a_restart()
    {
        Guid id = Fill(writes: 100);
        using VoterDisk again = Open();
        Assert.Equal(id, again.Voter.Id);
        Assert.Null(again.Damage);
        Assert.Equal(100, Version(again, "a"));
        Assert.Equal(1, again.Voter.Set!.Number);
    }

    [Fact]
    public void The_state_is_written_again_after_its_directory_is_deleted()
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "Windows does not delete a locked file.");
        Guid id = Fill(writes: 1);
        using (VoterDisk disk = Open())
        {
            Directory.Delete(_home.FullName, recursive: true);
            Write(disk, "a", 2, []);
            Write(disk, "a", 3, []);
        }

        using VoterDisk again = Open();
        Assert.Equal((id, 3), (again.Voter.Id, Version(again, "a")));
    }

    [Fact]
    public void A_voter_keeps_voting_with_its_own_files_when_the_silo_directory_is_replaced()
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "Windows does not move a directory with a locked file.");
        string silo = Path.Combine(_home.FullName, "silo"), moved = Path.Combine(_home.FullName, "moved");
        using (VoterDisk disk = VoterDisk.Open(Path.Combine(silo, "records")))
        {
            Found(disk);
            Directory.Move(silo, moved);
            Directory.CreateDirectory(silo);
            Write(disk, "a", 1, []);
            disk.Begin();
        }

        Assert.Empty(Directory.GetFileSystemEntries(silo));
        using VoterDisk again = VoterDisk.Open(Path.Combine(moved, "records"));
        Assert.Equal(1, Version(again, "a"));
    }

    [Fact]
    public void The_files_rotate_and_stay_within_their_stated_size()
    {
        byte[] large = new byte[100_000];
        using (VoterDisk disk = Open())
        {
            Found(disk);
            for (int i = 1; i <= 200; i++)
                Write(disk, "a", i, large);
        }

        Assert.True(_home.EnumerateFiles().Sum(static file => file.Length) < 5_000_000);
        using VoterDisk again = Open();
        Assert.Equal(200, Version(again, "a"));
    }

    /// <summary>A crash may leave any part of the last write, which was never acknowledged.</summary>
    [Fact]
    public void A_torn_write_is_discarded_and_does_not_affect_the_next_one()
    {
        Guid id = Fill(writes: 3);
        FileInfo file = Newest();
        long whole = file.Length;
        using (VoterDisk disk = Open())
            Write(disk, "a", 4, new byte[500]);
        file.Refresh();
        Assert.True(file.Length > whole);
        for (long length = whole; length < file.Length; length += 97)
        {
            byte[] contents = File.ReadAllBytes(file.FullName);
            DirectoryInfo copy = _home.CreateSubdirectory($"cut-{length}");
            foreach (FileInfo one in _home.EnumerateFiles())
                one.CopyTo(Path.Combine(copy.FullName, one.Name));
            File.WriteAllBytes(Path.Combine(copy.FullName, file.Name), [.. contents.Take((int)length), .. new byte[64]]);
            using (VoterDisk disk = VoterDisk.Open(copy.FullName))
            {
                Assert.Equal(id, disk.Voter.Id);
                Assert.Equal(3, Version(disk, "a"));
                Write(disk, "b", 1, new byte[10]);
            }

            using VoterDisk after = VoterDisk.Open(copy.FullName);
            Assert.Equal(1, Version(after, "b"));
            Assert.Equal(3, Version(after, "a"));
        }
    }

    [Fact]
    public void A_voter_that_may_have_lost_a_promise_gets_a_new_identity()
    {
        Guid id = Fill(writes: 10);
        FileInfo file = Newest();
        byte[] contents = File.ReadAllBytes(file.FullName);
        contents[contents.Length / 2] ^= 1;
        File.WriteAllBytes(file.FullName, contents);
        using VoterDisk again = Open();
        Assert.NotEqual(id, again.Voter.Id);
        Assert.Null(again.Voter.Set);
        Assert.Contains(file.Name, again.Damage, StringComparison.Ordinal);
    }

    /// <summary>A file's initial contents were flushed before the file became valid, although no later write proves that.</summary>
    [Theory]
    [InlineData(1)]
    [InlineData(int.MaxValue)]
    public void Initial_contents_are_never_truncated_as_a_torn_write(int missing)
    {
        const int HeaderBytes = 64;
        Guid id;
        using (VoterDisk disk = Open())
        {
            Found(disk);
            Write(disk, "a", 1, new byte[20]);
            disk.Begin();
            id = disk.Voter.Id;
        }

        FileInfo file = Newest();
        byte[] contents = File.ReadAllBytes(file.FullName);
        File.WriteAllBytes(file.FullName, contents[..Math.Max(HeaderBytes, contents.Length - missing)]);
        using VoterDisk again = Open();
        Assert.NotEqual(id, again.Voter.Id);
        Assert.Contains(file.Name, again.Damage, StringComparison.Ordinal);
    }

    [Fact]
    public void A_header_that_cannot_be_read_may_be_the_newest_one_so_the_other_file_does_not_count()
    {
        Guid id = Fill(writes: 10);
        FileInfo file = Newest();
        byte[] contents = File.ReadAllBytes(file.FullName);
        contents[30] ^= 1;
        File.WriteAllBytes(file.FullName, contents);
        using VoterDisk again = Open();
        Assert.NotEqual(id, again.Voter.Id);
        Assert.NotNull(again.Damage);
    }

    [Fact]
    public void A_file_that_is_lost_leaves_no_older_memory_behind()
    {
        const int Writes = 20;
        Guid id;
        using (VoterDisk disk = Open())
        {
            Found(disk);
            for (int i = 1; i <= Writes; i++)
                Write(disk, "a", i, new byte[100_000]);
            id = disk.Voter.Id;
        }

        foreach (FileInfo lost in _home.GetFiles())
        {
            DirectoryInfo copy = _home.CreateSubdirectory($"without-{lost.Name}");
            foreach (FileInfo kept in _home.EnumerateFiles().Where(file => file.Name != lost.Name))
                kept.CopyTo(Path.Combine(copy.FullName, kept.Name));
            using VoterDisk again = VoterDisk.Open(copy.FullName);
            Assert.True(again.Voter.Id != id || Version(again, "a") == Writes);
        }
    }

    [Fact]
    public void State_is_persisted_again_after_both_files_were_corrupt()
    {
        Fill(writes: 1);
        foreach (FileInfo file in _home.GetFiles())
            File.WriteAllText(file.FullName, "no memory");
        Guid id = Fill(writes: 3);
        using VoterDisk again = Open();
        Assert.Null(again.Damage);
        Assert.Equal(id, again.Voter.Id);
        Assert.Equal(3, Version(again, "a"));
    }

    [Fact]
    public void Two_processes_cannot_be_one_voter()
    {
        using VoterDisk disk = Open();
        Assert.ThrowsAny<IOException>(Open);
    }

    [Fact]
    public void Files_of_a_later_release_are_not_modified()
    {
        Fill(writes: 1);
        FileInfo file = Newest();
        byte[] contents = File.ReadAllBytes(file.FullName);
        contents[8] = VoterDisk.FormatVersion + 1;
        File.WriteAllBytes(file.FullName, contents);
        NotSupportedException refused = Assert.Throws<NotSupportedException>(Open);
        Assert.Contains(file.Name, refused.Message, StringComparison.Ordinal);
        Assert.Equal(contents, File.ReadAllBytes(file.FullName));
    }

    private static void Found(VoterDisk disk)
    {
        VoterSet first = VoterSet.First(Cluster, new Voter(disk.Voter.Id, "127.0.0.1:11111"));
        disk.Write([disk.Voter.Handle(disk.Voter.Id, Cluster, 0, new InstallRequest(new Succession(first, []))).Entry!]);
    }

    private static void Write(VoterDisk disk, string key, int version, byte[] data)
    {
        AcceptRequest accept = new(key, new Ballot(1, 2 * version, 1), new Ballot(1, (2 * version) + 1, 1), new RegisterValue(version, Guid.NewGuid(), data));
        VoterStep step = disk.Voter.Handle(disk.Voter.Id, Cluster, 1, accept);
        Assert.IsType<TakenAnswer>(step.Answer);
        disk.Write([step.Entry!]);
    }

    private static long Version(VoterDisk disk, string key) =>
        Assert.IsType<HeldAnswer>(disk.Voter.Handle(disk.Voter.Id, Cluster, 1, new ReadRequest(key)).Answer).Value?.Version ?? 0;

    private VoterDisk Open() => VoterDisk.Open(_home.FullName);

    private Guid Fill(int writes)
    {
        using VoterDisk disk = Open();
        Found(disk);
        for (int i = 1; i <= writes; i++)
            Write(disk, "a", i, new byte[20]);
        return disk.Voter.Id;
    }

    private FileInfo Newest() => _home.EnumerateFiles().MaxBy(static file => file.Length)!;
}
