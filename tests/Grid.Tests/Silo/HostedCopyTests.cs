using Grid.Node.Copies;
using Grid.Replication.Copies;
using Grid.Storage;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Checks that the owner of a silo's copy has exclusive access to it, and to any copy that it installs as a replacement.</summary>
public sealed class HostedCopyTests : IDisposable
{
    private readonly CopyHost _host = new(new FakeSilo().Address, new PagePool());

    private static CancellationToken Ending => TestContext.Current.CancellationToken;

    public void Dispose() => _host.Dispose();

    [Fact]
    public async Task An_installed_copy_belongs_to_its_installer_until_the_step_ends()
    {
        HostedCopy hosted = _host.GetOrCreate(3);
        ShardCopy old = hosted.Copy;
        ShardCopy first = _host.MakeCopy(3, Guid.NewGuid());
        ShardCopy second = _host.MakeCopy(3, Guid.NewGuid());
        bool[] freeMeanwhile = hosted.Use(_ =>
        {
            hosted.Install(first);
            hosted.Install(second);
            return Free(old, first, second);
        });
        Assert.Equal([false, false, false], freeMeanwhile);
        Assert.Equal([true, true, true], Free(old, first, second));
        Assert.Same(second, hosted.Copy);
        Assert.True(await Task.Run(() => hosted.Use(copy => copy == second), Ending));
    }

    [Fact]
    public async Task A_waiter_for_the_old_copy_gets_the_new_one_after_the_step()
    {
        HostedCopy hosted = _host.GetOrCreate(3);
        ShardCopy loaded = _host.MakeCopy(3, Guid.NewGuid());
        Task<bool>? other = null;
        hosted.Use(_ =>
        {
            other = Task.Run(() => hosted.Use(copy => copy.Applied == 7), Ending);
            hosted.Install(loaded);
            loaded.Applied = 7;
            return true;
        });
        Assert.True(await other!);
    }

    [Fact]
    public void A_nested_step_keeps_the_locks_of_the_outer_step()
    {
        HostedCopy hosted = _host.GetOrCreate(3);
        ShardCopy loaded = _host.MakeCopy(3, Guid.NewGuid());
        hosted.Use(_ =>
        {
            hosted.Install(loaded);
            Assert.True(hosted.Use(copy => copy == loaded));
            Assert.Equal([false], Free(loaded));
            return true;
        });
        Assert.Equal([true], Free(loaded));
    }

    [Fact]
    public void A_failed_step_leaves_no_lock_held()
    {
        HostedCopy hosted = _host.GetOrCreate(3);
        ShardCopy loaded = _host.MakeCopy(3, Guid.NewGuid());
        Assert.Throws<InvalidDataException>(() => hosted.Use<bool>(_ =>
        {
            hosted.Install(loaded);
            throw new InvalidDataException();
        }));
        Assert.Equal([true], Free(loaded));
    }

    [Fact]
    public void Only_the_current_user_of_a_copy_can_replace_it()
    {
        HostedCopy hosted = _host.GetOrCreate(3);
        ShardCopy loaded = _host.MakeCopy(3, Guid.NewGuid());
        Assert.Throws<InvalidOperationException>(() => hosted.Install(loaded));
        Assert.NotSame(loaded, hosted.Copy);
    }

    /// <summary>Returns whether another thread could use each copy now.</summary>
    private static bool[] Free(params ShardCopy[] copies)
    {
        bool[] free = new bool[copies.Length];
        Thread other = new(() =>
        {
            for (int i = 0; i < copies.Length; i++)
            {
                free[i] = copies[i].Gate.TryEnter();
                if (free[i])
                    copies[i].Gate.Exit();
            }
        });
        other.Start();
        other.Join();
        return free;
    }
}
